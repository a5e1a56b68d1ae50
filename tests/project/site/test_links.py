"""The check of the finished site finds dead links, and files that come from other hosts."""

import pytest

from docs.site.links import problems


def check(site, html, required=()):
    (site / "book").mkdir()
    (site / "index.html").write_text('<h1 id="top">Home</h1>')
    (site / "book" / "one.html").write_text(f'<h1 id="one">One</h1>{html}')
    return list(problems(site, required))


def test_links_to_pages_anchors_and_other_hosts_are_accepted(tmp_path):
    links = ["#one", "..", "../index.html#top", "https://example.org/"]
    assert check(tmp_path, "".join(f'<a href="{link}">text</a>' for link in links)) == []


@pytest.mark.parametrize("link", ["two.html", "#top", "../index.html#one"])
def test_a_dead_link_or_anchor_is_reported_with_its_page(tmp_path, link):
    found = check(tmp_path, f'<a href="{link}">text</a>')
    assert found == [f"book/one.html has a dead link to {link}"]


@pytest.mark.parametrize("tag", ["script src", "link href", "img src"])
def test_a_file_from_another_host_is_reported_with_its_page(tmp_path, tag):
    found = check(tmp_path, f'<{tag}="//example.org/file">')
    assert found == ["book/one.html loads //example.org/file from another host"]


def test_a_public_name_without_an_anchor_is_reported(tmp_path):
    found = check(tmp_path, "", ["index.html#top", "index.html#step"])
    assert found == ["index.html#step is missing"]
