"""On a code host, no figure gives away the answer to the question above it."""

import re

import pytest

from docs.site.paths import ROOT

# The caption of each such figure, and the first step whose picture or text reveals the answer
# (model-labelled). Before you add or change a caption here, read it together with its question.
ANSWERS = {
    "One write, from request to reply.": 2,
    "One message is lost, and another arrives twice.": 4,
    "A split vote.": 4,
    "n1 repairs the log of n3.": 1,
    "Voters that compare lengths.": 1,
    "Two of the five try their luck.": 1,
    "Figure 8: two rivals for index 2.": 12,
    "Figure 8, with one more message.": 2,
    "The same crash, but the vote waits for the disk.": 3,
    "A leader with a slow disk.": 3,
    "Two servers on one side, and three on the other.": 2,
    "One link fails.": 2,
    "A leader steps down during a write.": 5,
    "A leader is cut off from its followers.": 2,
    "The first read of a new leader.": 2,
    "A snapshot from the past.": 7,
    "A follower returns, far behind the leader.": 5,
    "A partition during a change of voters.": 1,
    "The same partition, a little later.": 8,
    "Three writes, one at a time.": 3,
    "A pipeline loses its second append.": 4,
    "Four writes and a slow follower.": 2,
    "A leader waits for round 1.": 1,
    "A leader's disk fails during a write.": 2,
}
BOOK = "\n".join(path.read_text("utf-8") for path in sorted(ROOT.glob("docs/book/*.md")))


def spoilers(book):
    """Return the captions that are not listed, or whose answer is visible without a click."""
    found = []
    for question in book.split("**Predict.**")[1:]:
        text = re.split(r"\n#+ |<!-- end -->", question)[0]
        visible = re.sub(r"(?s)<details>.*</details>", "", text)
        steps = re.findall(r"(?m)(\d+)\.svg|Step (\d+)|^(\d+)\. ", visible)
        latest = max((int("".join(step)) for step in steps), default=0)
        captions = re.findall(r"\[([^]]*)\]\((?!\.\./images/book/)", visible)
        found += [caption for caption in captions if latest >= ANSWERS.get(caption, 0)]
    return found


def test_no_figure_gives_away_its_question():
    assert not spoilers(BOOK)
    assert all(f"[{caption}]" in BOOK for caption in ANSWERS)


@pytest.mark.parametrize(
    "old, new, count",
    [
        ("<details><summary>What happens</summary>", "", len(ANSWERS)),
        ("figure-8.C01.7.svg", "figure-8.C01.12.svg", 1),
        ("two rivals for index 2.]", "n5 wins.]", 1),
    ],
)
def test_a_spoiler_would_be_noticed(old, new, count):
    assert len(spoilers(BOOK.replace(old, new))) == count
