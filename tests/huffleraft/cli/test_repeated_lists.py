"""An option that takes a list keeps every value, also if it is given several times."""

import json

import click
import pytest
from cryptography import x509

import jepsen_lite.cli
from huffleraft import cli
from huffleraft.cli.common.parsing import join_lists
from tests.huffleraft.cli.test_option_sources import config_show


def list_options(command):
    """Yield each command below *command* with each of its options that shows a list."""
    if hasattr(command, "list_commands"):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from list_options(command.get_command(context, name))
    yield from ((command, one) for one in command.params if "," in (one.metavar or ""))


@pytest.mark.parametrize("app", [cli.app, jepsen_lite.cli.app], ids=["huffleraft", "jepsen-lite"])
def test_no_list_option_keeps_only_its_last_value(app):
    found = list(list_options(app))
    assert len(found) > 3
    for command, option in found:
        flag = option.opts[0]
        if not option.multiple:
            assert app is cli.app, flag
            given = [flag, "a", "x", f"{flag}=b,c", "--", flag, "d"]
            joined = join_lists(command, given)
            assert joined == [flag, "a,b,c", "x", "--", flag, "d"]


def test_a_certificate_has_every_host(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for words in ("init", "issue --node n1 --host a.example --days 9 --host b.example,c.example"):
        with pytest.raises(SystemExit, match="0"):
            cli.main(["tls", *words.split()])
    certificate = x509.load_pem_x509_certificate((tmp_path / "tls/n1.crt").read_bytes())
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == ["a.example", "b.example", "c.example"]


def test_the_options_of_a_node_are_joined_only_if_they_are_lists(capsys):
    flags = "--join a:1 --id x --join b:2 --id y --cluster --join --host-names p --host-names=q"
    shown = json.loads(config_show(capsys, "-o", "json", *flags.split()))
    found = [shown[name] for name in ("join", "id", "cluster", "host-names")]
    assert found == ["a:1,b:2", "y", "--join", "p,q"]
