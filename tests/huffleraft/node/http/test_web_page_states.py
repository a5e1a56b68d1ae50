"""What the status page shows for each state of a cluster, in Chromium.

The browser gets the real page, and a status that the test has made up.
"""

from importlib.util import find_spec

import pytest

from huffleraft.node.http.routes.pages import _DASHBOARD
from tests.huffleraft.playground.browser import CHROMIUM, chromium

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(
        not (CHROMIUM and find_spec("playwright")),
        reason="needs chromium and playwright; run `.ci/run playground`",
    ),
]

MEMBERS = ["n1", "n2", "n3"]


def peer(match_index, *, answers=True, problem=""):
    return {"match_index": match_index, "answers": answers, "installing": False, "problem": problem}


LEADER = {
    "id": "n1",
    "cluster_id": "test",
    "boot": 1,
    "version": "1.0",
    "role": "leader",
    "term": 3,
    "leader": "n1",
    "progress": {"n2": peer(1511), "n3": peer(1510)},
    "commit_index": 1511,
    "last_applied": 1511,
    "last_index": 1511,
    "configuration": {
        "voters": MEMBERS,
        "old_voters": [],
        "learners": [],
        "addresses": {name: f"127.0.0.1:720{name[1]}" for name in MEMBERS},
    },
    "state_check": {"diverged": [], "index": None},
    "ready": True,
}


@pytest.fixture(scope="module")
def show():
    """Return a function that opens the page of a node, given how its status differs from LEADER."""
    headers = {name.decode(): value.decode() for name, value in _DASHBOARD.headers}
    status = {}
    with chromium() as browser:
        page = browser.new_page(viewport={"width": 390, "height": 800})
        page.route("**/*", lambda route: route.fulfill(body=""))
        page.route("**/", lambda route: route.fulfill(headers=headers, body=_DASHBOARD.body))
        page.route("**/v1/status", lambda route: route.fulfill(json=status))

        def opened(**fields):
            status.clear()
            status.update(LEADER | fields)
            page.goto("http://127.0.0.1/")
            page.wait_for_selector("dl")
            return page

        yield opened


def cells(page, member):
    return page.locator("tbody tr").nth(MEMBERS.index(member)).locator("td").all_text_contents()


def test_the_page_of_a_healthy_leader_is_green_and_has_each_position(show):
    page = show(unheard=[])

    assert page.text_content(".good") == "This node knows of no problems."
    assert [cells(page, name)[1:] for name in ("n1", "n3")] == [["1,511", "0"], ["1,510", "1"]]


@pytest.mark.parametrize("answers", [False, True])
def test_a_member_that_has_acknowledged_nothing_to_this_leader_has_no_position(show, answers):
    page = show(progress={"n2": peer(1511), "n3": peer(0, answers=answers)})

    assert cells(page, "n3")[1:] == ["unknown", "unknown"]
    assert "behind" not in page.text_content("[role=status]")
    assert "lagging" not in page.text_content("table")


def test_a_warning_says_whose_time_it_shows(show):
    page = show(progress={"n2": peer(1511), "n3": peer(9, answers=False)})

    assert "n3 is not responding to the leader. This page first saw it" in page.text_content(".bad")


def test_a_member_that_cannot_catch_up_is_a_problem(show):
    page = show(progress={"n2": peer(1511), "n3": peer(1510, problem="n3 cannot catch up")})

    assert "n3 cannot catch up." in page.text_content(".bad")


def test_a_follower_does_not_vouch_for_the_other_members(show):
    page = show(id="n2", role="follower", progress={})

    assert page.locator(".good").count() == 0
    assert "cannot tell whether the other members are" in page.text_content("[role=status]")
    assert page.get_attribute("[role=status] a", "href") == "http://127.0.0.1:7201/"
    assert cells(page, "n3") == ["health unknownvoter"]


@pytest.mark.parametrize("leader", [None, "n1"])
def test_a_new_cluster_names_the_members_that_it_waits_for(show, leader):
    page = show(leader=leader, ready=False, progress={}, unheard=["n2", "n3"])

    assert page.text_content("h1") == "n1 is waiting for n2, n3"
    assert "waiting for n2, n3" in page.text_content(".bad")
    assert "2 of the 3 voters" not in page.text_content(".bad")


def configuration(**fields):
    return LEADER["configuration"] | fields


@pytest.mark.parametrize("leader", [None, "n1"])
@pytest.mark.parametrize("voters", [[], MEMBERS])
def test_a_node_that_has_not_joined_says_so(show, voters, leader):
    known = configuration(voters=voters, addresses={})
    page = show(id="n4", role="follower", leader=leader, progress={}, configuration=known)

    assert page.text_content("h1").startswith("n4 is not a member")
    assert "n4 is not a member" in page.text_content(".bad")
    assert "voters" not in page.text_content(".bad")
    assert page.locator("table").count() == bool(voters)
    assert "undefined" not in page.inner_html("main")


def test_during_a_change_of_members_writes_need_both_majorities(show):
    joint = configuration(old_voters=["n1", "n2", "n4", "n5", "n6"])
    page = show(leader=None, progress={}, configuration=joint)

    assert "2 of the 3 voters, and 3 of the 5 previous ones," in page.text_content(".bad")


@pytest.mark.parametrize("is_forgotten", [True, False], ids=["forgotten", "revoked"])
def test_without_its_token_the_page_keeps_nothing_about_the_cluster(show, is_forgotten):
    page, tokens = show(), ["Bearer secret"]

    def guard(route):
        if route.request.headers.get("authorization") in tokens:
            return route.fallback()
        return route.fulfill(status=401, json={"detail": "send a token"})

    page.route("**/v1/status", guard)
    try:
        page.evaluate("sessionStorage.clear()")
        page.reload()
        page.fill("#token", "secret")
        page.get_by_text("Sign in").click()
        page.wait_for_selector("#forget")
        assert page.title() == "n1 is the leader in term 3"
        with page.expect_navigation():
            if is_forgotten:
                page.click("#forget")
            else:
                tokens.clear()
        page.wait_for_selector("#entry")
    finally:
        page.unroute("**/v1/status", guard)

    assert page.title() == "huffleraft"
    assert "n1" not in page.inner_html("main")
    assert page.evaluate("sessionStorage.token") is None
    assert (page.is_visible("#token"), page.is_visible("#certificate")) == (True, False)


def test_a_node_that_accepts_no_tokens_does_not_ask_for_one(show):
    page = show()
    refusal = {"detail": "present a client certificate", "accepts_tokens": False}
    page.route("**/v1/status", lambda route: route.fulfill(status=401, json=refusal), times=1)
    page.reload()
    page.wait_for_selector("#entry")

    assert (page.is_visible("#token"), page.is_visible("#certificate")) == (False, True)


def test_on_a_phone_the_table_fits_and_no_address_is_broken(show):
    last = 123_456_789
    page = show(last_index=last, progress={"n2": peer(last), "n3": peer(1_200, answers=False)})

    address = page.locator("tbody th small").last
    assert address.bounding_box()["height"] < 25
    table = page.locator("table").bounding_box()
    assert table["x"] + table["width"] < 390 - 30
