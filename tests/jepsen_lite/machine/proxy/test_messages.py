"""How streams are split into messages, and what their labels may contain."""

import random
import string
from itertools import count

import pytest

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.machine.proxy.messages.background import operation_keys
from jepsen_lite.machine.proxy.messages.conversation import Conversation
from jepsen_lite.machine.proxy.messages.keys import MessageKey
from jepsen_lite.machine.proxy.messages.protocols.http import PREFACE


def resp(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


def pg(kind, body=b""):
    return kind + (len(body) + 4).to_bytes(4) + body


def http(line, body=b""):
    return b"%s\r\nContent-Length: %d\r\n\r\n%s" % (line, len(body), body)


def h2(kind, flags, body):
    return len(body).to_bytes(3) + bytes([kind, flags, 0, 0, 0, 1]) + body


def tls(kind, body):
    return bytes([kind, 3, 3]) + len(body).to_bytes(2) + body


def framed(body):
    return len(body).to_bytes(4) + body


def exchanges(*labels):
    return [text for label in labels for text in (label, f"response to {label}")]


READY = pg(b"Z", b"I")
OK = b"HTTP/1.1 200 OK"


def dialogues(x):
    """Return each protocol's turns, the caller's first, and their labels. *x* is a secret."""
    execute = pg(b"B", b"\0s1\0" + x) + pg(b"E", bytes(5)) + pg(b"S")
    updated = pg(b"C", b"UPDATE 1\0") + READY
    return {
        "text": (
            [
                b"AUTH %s\n" % x,
                b"OK\n",
                x + b"\n",
                x + b"\n",
                b"get %s\r\n" % x,
                x + b"\r\nEND\r\n",
            ],
            exchanges("text message", "GET"),
        ),
        "json": (
            [b'{"op":"%s"}' % x, b"{}", b'{\n"%s":"}\\"","type":"RequestVote"}' % x, b'["%s"]' % x],
            exchanges("JSON message", "REQUEST_VOTE"),
        ),
        "http": (
            [
                http(b"GET /%s?%s HTTP/1.1\r\nCookie: %s" % (x, x, x)),
                http(OK, x),
                http(b"POST /rpc/%s HTTP/1.1" % x, b'{"op":"prepare","v":"%s"}' % x),
                OK + b"\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(x), x),
                http(b"PUT /v1/kv/lock HTTP/1.1", x),
                b"HTTP/1.0 200 OK\r\n\r\n" + x,
            ],
            exchanges("GET", "POST /rpc PREPARE", "PUT /v1/kv"),
        ),
        "resp": (
            [
                resp(b"AUTH", x),
                b"+OK\r\n",
                resp(b"BRPOP", x),
                resp(x, x),
                resp(b"MULTI") + resp(b"ZADD", x) + resp(x) + resp(b"EXEC"),
                b"+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n-%s\r\n" % x,
            ],
            exchanges("BRPOP", "MULTI ZADD command"),
        ),
        "postgres": (
            [
                pg(b"", b"\x04\xd2\x16\x2f"),
                b"N",
                pg(b"", b"\0\3\0\0user\0" + x),
                pg(b"R", bytes(4)),
                pg(b"p", x),
                READY,
                pg(b"P", b"s1\0/* %s */ update t set v = '%s'\0" % (x, x)) + execute,
                updated,
                pg(b"Q", x + b"\0"),
                pg(b"E", x) + READY,
                execute,
                updated,
            ],
            exchanges("UPDATE", "statement", "UPDATE"),
        ),
        "http2": (
            [PREFACE, h2(4, 0, b""), h2(1, 4, x) + h2(0, 1, x), h2(6, 0, bytes(8)) + h2(0, 1, x)],
            ["HTTP/2 request", "HTTP/2 response"],
        ),
        "tls": (
            [
                tls(22, b"\1" + bytes(99)),
                tls(22, b"\2") + tls(23, x),
                tls(20, b"\1") + tls(23, bytes(69)) + tls(23, bytes(17) + x),
                tls(23, bytes(74)) * 2 + tls(23, bytes(19)),
                tls(23, bytes(19)),
            ],
            ["encrypted message"] * 2,
        ),
        "binary": ([framed(x) * 3, b"\xff\xfe" + x], ["binary message"] * 4),
    }


DIALOGUES = dialogues(b"hunter2")


def trace(turns, split=lambda _at, data: [data], skimmed=0):
    conversation, messages = Conversation(Link("a", "b"), count()), []
    for at, data in enumerate(turns):
        if at < skimmed:
            conversation.skim(data, at % 2 == 0)
            continue
        for part in filter(None, split(at, data)):
            for offset, message in conversation.read(part, at % 2 == 0, at):
                assert 0 <= offset < len(part)
                messages.append(message)
    return messages


def labels(*arguments, **options):
    return [message.label for message in trace(*arguments, **options)]


@pytest.mark.parametrize("name", DIALOGUES)
def test_the_messages_do_not_depend_on_how_the_stream_is_split(name):
    turns, expected = DIALOGUES[name]
    for size in (1, 2, 3, 5, 7, 11, 1000):

        def split(at, data, size=size):  # The first read shows the protocol.
            return [data[i : i + size] for i in range(0, len(data), size)] if at else [data]

        assert labels(turns, split) == expected, size


@pytest.mark.parametrize("name", DIALOGUES)
def test_keys_are_the_same_whatever_the_secrets(name):
    """This rules out a hash or a length as well as a copy."""
    rng, expected = random.Random(0), list(operation_keys([], trace(DIALOGUES[name][0])))
    alphabets = (string.ascii_lowercase, string.ascii_uppercase, string.hexdigits + "_-.")
    for alphabet in alphabets * 5:
        secret = "".join(rng.choices(alphabet, k=rng.randint(6, 60)))
        messages = trace(dialogues(secret.encode())[name][0])
        assert secret.lower() not in repr(messages).lower()
        assert [MessageKey.parse(str(key)) for key in operation_keys([], messages)] == expected


def test_a_trace_knows_a_blocked_request_and_a_prepared_statement_from_before_it_began():
    assert labels(DIALOGUES["resp"][0], skimmed=3)[0] == "response to BRPOP"
    assert labels(DIALOGUES["postgres"][0], skimmed=10) == exchanges("UPDATE")


def test_a_statement_is_stopped_before_its_first_frame():
    conversation, turns = Conversation(Link("a", "b"), count()), DIALOGUES["postgres"][0]
    conversation.skim(turns[2], True)
    assert [at for at, _ in conversation.read(turns[6] * 2, True, 0)] == [0, len(turns[6])]


def test_a_length_that_is_sent_before_its_body_is_not_a_message():
    turns = [framed(b"\x81" * 40)] * 4
    assert trace(turns, lambda _, data: [data[:4], data[4:]]) == trace(turns)


def test_a_queue_may_have_the_name_of_a_push():
    assert labels([resp(b"BRPOP", b"message"), resp(b"message", b"1")]) == exchanges("BRPOP")


@pytest.mark.parametrize("name", DIALOGUES)
def test_a_damaged_stream_still_yields_valid_keys(name):
    rng = random.Random(0)

    def damage(_at, data):
        cut = rng.randrange(len(data))
        return [data[:cut], rng.randbytes(rng.randrange(3)) + data[cut + rng.randrange(3) :]]

    for _ in range(30):
        for key in operation_keys([], trace(DIALOGUES[name][0], damage)):
            assert MessageKey.parse(str(key)) == key


def test_a_huge_response_is_one_message():
    turns = [resp(b"SMEMBERS"), resp(*[bytes(9999)] * 300), resp(b"GET"), b"_\r\n"]

    def split(_at, data):
        return [data[i : i + 250_000] for i in range(0, len(data), 250_000)]

    assert labels(turns, split) == exchanges("SMEMBERS", "GET")


def bound(parameters):
    return pg(b"B", b"\0\0\0\1\0\0" + parameters.to_bytes(2) + bytes(4 * parameters)) + pg(b"S")


@pytest.mark.parametrize(
    "opening,poll,work",
    [
        ([], [b"TAKE\n", b"NONE\n"], [b"TAKE 1\n", b"7\n"]),
        ([], [b'{"log":[]}', b'{"job":null}'], [b'{"log":[1]}', b'{"job":7}']),
        ([], [resp(b"EVAL"), b"*-1\r\n"], [resp(b"EVAL", b"7"), b":7\r\n"]),
        (
            [],
            [http(b"POST / HTTP/1.1"), http(OK, b"[]")],
            [http(b"POST / HTTP/1.1", b"7"), http(OK, b"[7]")],
        ),
        (
            DIALOGUES["postgres"][0][:6],
            [bound(0), pg(b"C", b"UPDATE 0\0") + READY],
            [bound(1), pg(b"C", b"UPDATE 1\0") + READY],
        ),
    ],
)
def test_work_is_distinguished_from_an_empty_poll_with_the_same_label(opening, poll, work):
    found = operation_keys(trace(opening + poll), trace(opening + poll + work + poll))

    assert [(key.after, message.number) for key, message in found.items()] == [(None, 2), (None, 3)]
