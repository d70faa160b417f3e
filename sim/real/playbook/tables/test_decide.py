"""The choice of the key, the order of the hosts, and what must hold between the hosts."""
from __future__ import annotations

import base64
import json
import unittest
from dataclasses import asdict, replace

import decide
from data import Decision, Facts, Order, Proposal
from host import Stop, digest

ADDRESSES = {"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}


def bare(name: str) -> Facts:
    return Facts(identity=name, addresses=[ADDRESSES[name]], key=None, key_file="", known_keys=[],
                 unfinished=False)


def stopped(name: str, key: str = "old", known: str = "old") -> Facts:
    """known has the keys of earlier runs, separated by spaces."""
    return replace(bare(name), key=key, key_file=key, known_keys=[digest(k) for k in known.split()])


def running(name: str, key: str = "old", known: str = "old", sees: str = "abc") -> Facts:
    return replace(stopped(name, key, known), name=name, alive={n: ADDRESSES[n] for n in sees},
                   view="joined" if len(sees) > 1 else "alone")


def propose(facts: Facts) -> Proposal:
    return Proposal(facts, ["write a file"], facts.identity, ["10.0.0.1", "10.0.0.2"], None)


def run(*hosts: Facts | Proposal, limit: str = "abc", listed: str = "abc") -> Decision:
    """A host that is listed but not given does not respond."""
    proposals = [h if isinstance(h, Proposal) else propose(h) for h in hosts]
    return decide.decide(list(listed),
                         {p.facts.identity: p for p in proposals if p.facts.identity in limit},
                         {p.facts.identity: p.facts for p in proposals
                          if p.facts.identity not in limit})


class Key(unittest.TestCase):
    def test_the_cluster_keeps_its_key(self) -> None:
        for case, hosts, limit, key in [
            ("all agree", [running("a"), running("b"), running("c")], "abc", "old"),
            ("all are stopped", [stopped("a"), stopped("b"), bare("c")], "abc", "old"),
            ("a new host after a rotation",
             [running("a", "new", sees="ab"), running("b", "new", sees="ab"), bare("c")],
             "c", "new"),
            ("one has missed a rotation",
             [running("a", "new"), running("b", "new"), running("c", sees="c")], "abc", "new"),
            ("one has missed a rotation, and was given the new key file",
             [running("a", "new"), running("b", "new"),
              replace(stopped("c"), key_file="new", has_new_key_file=True)], "abc", "new"),
            ("most have missed a rotation",
             [stopped("a"), stopped("b"), running("c", "new", sees="c")], "abc", "new"),
            ("two rotations",
             [stopped("a"), stopped("b", "new", "old new"), stopped("c", "newest", "old new")],
             "abc", "newest"),
            ("a joined agent stands in for a silent host",
             [running("a", "new"), bare("c")], "c", "new"),
            ("no key changes while a host is silent", [stopped("a"), stopped("b")], "ab", "old"),
        ]:
            with self.subTest(case):
                orders = run(*hosts, limit=limit).orders
                self.assertEqual({name: o.key for name, o in orders.items()},
                                 dict.fromkeys(limit, key))

    def test_a_doubtful_key_stops_the_run(self) -> None:
        for case, hosts, limit, message in [
            ("two clusters", [stopped("a"), stopped("b"), stopped("c", "other", "other")],
             "abc", "different keys: a, b; c"),
            ("a cluster still uses the old key",
             [running("a", sees="ab"), running("b", sees="ab"), stopped("c", "new")],
             "abc", "different keys"),
            ("two rotations from one key",
             [stopped("a", "left"), stopped("b", "right"), stopped("c")], "abc", "different keys"),
            ("a rotation back to an earlier key",
             [stopped("a", "old", "old new"), stopped("b", "new", "old new"), bare("c")],
             "abc", "different keys"),
            ("a key file was replaced, but not the keyring",
             [stopped("a"), replace(stopped("b"), key_file="new", has_new_key_file=True),
              stopped("c")], "abc", "^b: /etc/serf/gossip.key has a new key"),
            ("only a stopped agent has the key", [stopped("a"), bare("c")], "c", "b may have a"),
            ("only a lone agent has the key",
             [running("a", sees="a"), bare("c")], "c", "b may have a newer key"),
            ("no key, and a silent host", [bare("a"), bare("b")], "ab", "c cannot be inspected"),
            ("the key files are lost",
             [replace(stopped("a"), key=None), bare("b"), bare("c")], "abc", "a had a key"),
            ("an agent runs without key files",
             [replace(running("a", known=""), key=None), bare("b"), bare("c")], "abc", "not new"),
        ]:
            with self.subTest(case), self.assertRaisesRegex(Stop, message):
                run(*hosts, limit=limit)

    def test_each_new_cluster_gets_one_key_of_its_own(self) -> None:
        first, second = ({o.key for o in run(*map(bare, "abc")).orders.values()} for _ in range(2))
        self.assertNotEqual(first, second)
        self.assertEqual([len(base64.b64decode(key)) for key in first], [32])

    def test_a_host_changes_if_only_its_key_does(self) -> None:
        hosts = [running("a", "new", "old new"), running("b", "new"), stopped("c")]
        decision = run(*(replace(propose(h), changes=[]) for h in hosts))
        self.assertEqual(decision.changes, {
            "a": [], "b": ["write the key file"],
            "c": ["replace the key, because the host missed a rotation"]})
        self.assertEqual(decision.order, Order(together=["c"], serial=["b"]))
        self.assertEqual(decision.orders["c"].old_key, "old")


class Sequence(unittest.TestCase):
    def test_order(self) -> None:
        a, b, c = map(running, "abc")
        for case, hosts, together, serial in [
            ("bare hosts", list(map(bare, "abc")), "abc", ""),
            ("running agents", [a, b, c], "", "abc"),
            ("a stopped agent", [a, stopped("b"), c], "b", "ac"),
            ("an agent that is cut off", [a, b, running("c", sees="c")], "", "cab"),
            ("an unfinished change", [a, running("b", sees="b"), replace(c, unfinished=True)],
             "", "cba"),
        ]:
            with self.subTest(case):
                self.assertEqual(run(*hosts).order, Order(list(together), list(serial)))

    def test_peers_of_the_first_host(self) -> None:
        a, b, c = map(running, "abc")
        cases: list[tuple[str, list[Facts | Proposal], str]] = [
            ("a whole cluster", [a, b, c], "abc"),
            ("a new cluster", [bare("a"), bare("b"), bare("c")], ""),
            ("a new host", [bare("a"), running("b", sees="bc"), running("c", sees="bc")], "bc"),
            ("a split", [running("a", sees="ab"), running("b", sees="ab"), c], "ab"),
            ("a broken host", [a, replace(b, unfinished=True), c], "ac"),
            ("a host that changes its name", [a, replace(propose(b), new_name="x"), c], "ac"),
        ]
        for case, hosts, peers in cases:
            with self.subTest(case):
                self.assertEqual(run(*hosts).orders["a"].peers, list(peers))

    def test_a_lone_agent_outside_the_limit_is_not_awaited(self) -> None:
        orders = run(running("a"), running("b"), running("c", sees="c"), limit="a").orders
        self.assertEqual(orders["a"].members, ["a", "b"])


class Conflicts(unittest.TestCase):
    def test_rejected(self) -> None:
        a, b, c = (propose(bare(name)) for name in "abc")
        for case, hosts, limit, message in [
            ("one name", [a, replace(b, new_name="a"), c], "abc", "a, b would have the same name"),
            ("the name of a silent host", [propose(running("a")), replace(c, new_name="b")],
             "c", "c: The member at 10.0.0.2 is already named 'b'"),
            ("an unknown seed", [a, replace(b, seeds=["10.0.0.9"]), c], "abc", "b: 10.0.0.9 in"),
            ("no seed in the run", [a, b, c], "c", "c would have no agent to join"),
            ("one host in the run", [a, b, c], "a", "a would have no agent to join"),
        ]:
            with self.subTest(case), self.assertRaisesRegex(Stop, message):
                run(*hosts, limit=limit)

    def test_two_names_of_one_host(self) -> None:
        with self.assertRaisesRegex(Stop, "a, b point to the same host"):
            decide.decide(["a", "b"], {"a": propose(bare("a"))}, {"b": bare("a")})


class Input(unittest.TestCase):
    def test_results_of_the_steps_survive_json(self) -> None:
        plans = [("a", json.dumps(asdict(propose(running("a")))), "")]
        surveys = [("b", json.dumps(asdict(running("b")))), ("c", None)]
        self.assertEqual(decide.main(list("abc"), plans, surveys),
                         run(running("a"), running("b"), limit="a"))

    def test_each_problem_is_shown_once(self) -> None:
        plans = [("a", "", "Wrong."), ("b", "", ""), ("c", "", "Wrong.")]
        with self.assertRaises(Stop) as stop:
            decide.main(list("abcd"), plans, [("d", '{"problem": "Foreign."}')])
        self.assertEqual(stop.exception.args,
                         ("a, c: Wrong.", "b: Python failed.", "d: Foreign."))
