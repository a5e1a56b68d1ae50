"""Every command, public function and model, with the inputs that test its verdict."""

from huffleraft.conformance import check_wire_format
from huffleraft.scripts import ScriptError, run_script
from jepsen_lite.campaign import summary
from jepsen_lite.checkers import check_linearizable, check_model
from tests.verdicts import embeddings, histories, nodes, runs, specifications
from tests.verdicts.rows import Row, assertion, huffleraft_command, jepsen_command, outcome_of


def _huffleraft(words, inputs, *, fail, unknown, options="", **settings):
    judge = huffleraft_command(f"{words} {options}", fail=fail, unknown=unknown)
    return {f"huffleraft {words}": Row(judge, inputs, **settings)}


def _spec(name, inputs, **settings):
    return _huffleraft(f"spec {name}", inputs, fail=[1], unknown=[3], **settings)


TABLE = {
    **{f"model {name}": row for name, row in histories.MODELS.items()},
    "jepsen_lite.checkers.check_history": histories.MODELS["register"],
    "jepsen_lite.checkers.check_linearizable": Row(
        lambda history: outcome_of(check_linearizable(history)), histories.HISTORIES["kv"]
    ),
    "jepsen_lite.checkers.check_model": Row(
        lambda history: outcome_of(
            check_model(history, histories.own_register, read_only=["read"])
        ),
        histories.OWN_MODEL,
    ),
    "jepsen-lite check": Row(jepsen_command("check"), runs.STORED_RUNS),
    "jepsen-lite shrink": Row(jepsen_command("shrink"), runs.RUNS_TO_SHRINK),
    "jepsen_lite.run_target": Row(runs.judge_target, runs.TARGETS),
    "jepsen-lite run": Row(
        runs.with_target(jepsen_command("run --time-limit 1 --seed 1")),
        runs.TARGETS,
        repeats_a_row=True,
    ),
    "jepsen-lite campaign": Row(
        runs.with_target(jepsen_command("campaign --seed 1 --seeds 1 --time-limit 3")),
        runs.TARGETS,
        repeats_a_row=True,
    ),
    "jepsen-lite app": Row(runs.judge_application, runs.APPLICATIONS),
    "jepsen-lite test": Row(
        jepsen_command("test -w echo --node-count 1 --time-limit 1 --rate 100 --seed 1"),
        runs.MAELSTROM_NODES,
        repeats_a_row=True,
    ),
    "jepsen_lite.campaign.summary": Row(lambda some: outcome_of(summary(some)), runs.FINISHED_RUNS),
    "jepsen_lite.replay.replay": Row(runs.judge_steps, runs.STEPS, repeats_a_row=True),
    "jepsen-lite crash-test": Row(runs.with_program(jepsen_command("crash-test")), runs.PROGRAMS),
    "jepsen_lite.crash_test": Row(runs.judge_program, runs.PROGRAMS, repeats_a_row=True),
    **_huffleraft("conformance", embeddings.RECORDINGS, fail=[1], unknown=[2]),
    "huffleraft.conformance.check": Row(embeddings.judge_recording, embeddings.RECORDINGS),
    "huffleraft.conformance.assert_conforms": Row(
        embeddings.assert_recording, embeddings.RECORDINGS
    ),
    "huffleraft.conformance.check_wire_format": Row(
        assertion(lambda codec: check_wire_format(*codec)), embeddings.WIRE_FORMATS
    ),
    "huffleraft.testing.check_machine": Row(embeddings.judge_class, embeddings.CLASSES),
    "huffleraft.lab.check_stage": Row(embeddings.judge_server, embeddings.SERVERS),
    **_huffleraft("lab run", embeddings.LABS, fail=[1], unknown=[2], options="--stage 1 --jobs 1"),
    **_huffleraft("compare", embeddings.PORTS, fail=[1], unknown=[2]),
    "huffleraft.scripts.run_script": Row(
        assertion(run_script, unknown=ScriptError), embeddings.SCRIPTS
    ),
    **_spec("check", specifications.MODELS),
    **_spec("simulate", specifications.MODELS, options="--behaviours 5", repeats_a_row=True),
    **_spec("mutants", specifications.MUTANTS, repeats_a_row=True),
    **_spec("trace", specifications.TRACES),
    **_huffleraft("cluster verify", nodes.CLUSTERS, fail=[1], unknown=[3]),
    **_huffleraft(
        "cluster status", nodes.CLUSTERS_FOR_STATUS, fail=[30], unknown=[], repeats_a_row=True
    ),
    **_huffleraft("inspect verify", nodes.DIRECTORIES, fail=[11], unknown=[16]),
    **_huffleraft("inspect snapshot", nodes.BACKUPS, fail=[11], unknown=[16]),
    **_huffleraft("config check", nodes.CONFIGURATIONS, fail=[16], unknown=[], options="--config"),
}

WITHOUT_A_VERDICT = {
    "huffleraft": "playground examples serve dev restore",
    "huffleraft lab": "new build book",
    "huffleraft kv": "get put delete cas add transact watch lock list",
    "huffleraft cluster": "members join promote remove change transfer upgrade log-level snapshot "
    "backup",
    "huffleraft tls": "init issue show",
    "huffleraft token": "create list revoke",
    "huffleraft inspect": "log state",
    "huffleraft config": "show",
    "huffleraft spec": "vectors",
    "jepsen-lite": "export clean doctor",
}
"""The commands that do or show something, and claim nothing about its correctness."""

FUNCTIONS_WITHOUT_A_VERDICT = {
    "huffleraft": "command query",
    "huffleraft.core": "explain_outrun outrun_peers recover step",
    # The checks assert on the one state or step that they are given, and claim nothing about a run.
    "huffleraft.core.invariants": "canonical check_cluster check_step check_step_fast "
    "disk_will_agree durable_writes replay require",
    "huffleraft.driver": "decode_entry decode_journal decode_message encode_entry encode_image "
    "encode_message encode_writes journal_from_state now replay_journal",
    "huffleraft.lab": "stamp_of",
    "huffleraft.notation": "render_configuration render_effect render_entry render_event render_id "
    "render_ids render_log render_message render_outcome render_role_change render_server "
    "render_snapshot role_name",
    "huffleraft.scripts": "parse_script play",
    "jepsen_lite.campaign": "plan_for_seed",
    "jepsen_lite.checkers": "load_history mutation_score",
    "jepsen_lite.history": "read_history",
    "jepsen_lite.replay": "recorded_plan recorded_steps saved_test",
}
