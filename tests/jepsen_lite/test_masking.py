"""Secrets stay out of what a run records, and a masked command is not run as it is."""

import html
import json
from urllib.parse import quote, quote_plus

import pytest

from jepsen_lite import Target, TargetError
from jepsen_lite.cli import main
from jepsen_lite.masking import mask_passwords, mask_values
from jepsen_lite.run.launch import new_run
from jepsen_lite.support.values import printable
from jepsen_lite.user_code.hooks import describe


@pytest.mark.parametrize("password", ["secret", "a@b", "a/b+c=", "1a:'\u00e9%40", "123"])
@pytest.mark.parametrize(
    "form", ["redis://:{}@h", "pg://me@corp:{}@[::1]:5/db", "a://u:{0}@h,b://u:{0}@h and me@h"]
)
def test_the_password_of_a_url_is_masked_in_text_and_in_json(form, password):
    text, masked = form.format(password), form.format("***")
    line = json.dumps([text, "me@h"], separators=(",", ":"))

    assert printable(text) == str(TargetError(text)) == masked
    assert json.loads(mask_passwords(line)) == [masked, "me@h"]


def test_a_password_in_the_query_is_masked():
    assert mask_passwords("pg://h/db?password=secret&a=b") == "pg://h/db?password=***&a=b"


@pytest.mark.parametrize("text", ["http://h:80/a@b", "http://[::1]:80?a@b", "ssh://me@h:22 a@b"])
def test_a_url_without_a_password_is_unchanged(text):
    assert mask_passwords(text) == text


def test_an_error_is_masked_before_it_is_shortened():
    assert "secret" not in describe(OSError(f"redis://:{'secret' * 50}@h"))


class Licensed(Target):
    def __init__(self, key, size=1):
        pass

    def commands(self, me, nodes):
        return [["true"]]

    def client(self, node):
        return None


@pytest.mark.parametrize("key", ["secret", b"secret", ["secret"], {"a": OSError("secret")}, False])
def test_a_value_from_python_is_masked_if_it_may_be_secret_or_would_change(key):
    plan = new_run(Licensed(key, size=2), faults="none").plan

    assert plan.settings()["options"] == {"key": "***", "size": "2"}
    assert "--option 'key=***' --option size=2 " in plan.command()


@pytest.mark.parametrize("value", ["***", "redis://:***@h"])
def test_a_masked_option_is_refused(value, capsys):
    with pytest.raises(SystemExit, match="254"):
        main(["run", "--target", f"{__name__}:Licensed", "--option", f"key={value}"])

    assert "put the real value there" in capsys.readouterr().err


@pytest.mark.parametrize(
    "escape",
    [
        str,
        quote,
        quote_plus,
        html.escape,
        lambda text: quote(text, safe="").lower(),
        lambda text: json.dumps(text)[1:-1].replace("/", "\\/").replace("&", "\\u0026"),
        lambda text: html.escape(text).replace("&#x27;", "&#39;").replace("+", "&#43;"),
        lambda text: text.replace("'", "''"),
    ],
)
def test_a_value_is_masked_however_it_is_escaped(escape):
    secret = "a+b/c= \"é' <&>\\z"
    assert mask_values(f"[{escape(secret)}]", [secret]) == "[***]"


def test_localhost_is_no_secret():
    assert mask_values("localhost is true", ["localhost", "true"]) == "localhost is true"
