#!/usr/bin/env python3
"""Runs random set-ups of servers, links, accounts and copies, and shrinks each failure to a short script."""

import argparse
import concurrent.futures
import contextlib
import functools
import multiprocessing
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple, NoReturn

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests" / "lib"))

import setup_backups  # noqa: E402, F401 - adds its features to the table
import setup_script  # noqa: E402
from pair import differences  # noqa: E402
from setup_faults import findings, traffic_ends  # noqa: E402
from setup_ledger import Ledger  # noqa: E402
from setup_script import FEATURES, Step  # noqa: E402
from setup_world import Inapplicable, OnlyGannet, Violation, World  # noqa: E402

import natsraw  # noqa: E402
import network  # noqa: E402
import servers  # noqa: E402

TRIES = 5  # A probe is repeated while the servers differ, because subscriptions may still be on their way.
ENDING_SIGNALS = (signal.SIGINT, signal.SIGTERM)
FAILURES = (Violation, natsraw.NatsError, OSError, AssertionError, RuntimeError)


class Outcome(NamedTuple):
    kind: str | None  # The invariant that was broken, if any.
    report: str
    steps: int  # How many steps were begun.
    compared: int  # How many results were compared with nats-server's.


def perform(world: World, step: Step) -> Any:
    """Runs one step, and returns the result that nats-server must give too."""
    row, arguments = FEATURES[step["do"]], setup_script.arguments(step)
    if not row.compared:
        world.only_gannet()
    if not row.tolerant and not row.setting:
        world.repair()
    with contextlib.suppress(Inapplicable):
        if row.setting:
            return world.edit(step.get("name", str(step)), functools.partial(row.run, **arguments))
        return row.run(world, **arguments)
    return None


def finish(world: World) -> Any:
    world.repair()
    world.ledger.stop_loads()
    world.ledger.verify()
    return world.ledger.contents()


class Play:
    """Runs a script on Gannet, and on nats-server for as long as that has the script's features."""

    def __init__(self, programs: list[str | None], folder: str) -> None:
        self.gannet = World(programs[0], f"{folder}/gannet", True)
        self.peer = World(programs[1], f"{folder}/nats-server", False) if programs[1] else None
        for world in filter(None, (self.gannet, self.peer)):
            world.ledger = Ledger(world)
        self.steps = self.compared = 0
        self.note = ""

    def end_peer(self) -> None:
        if self.peer:
            self.peer.close()
        self.peer = None

    def both(self, action: Any) -> None:
        for _ in range(TRIES):
            ours = action(self.gannet)
            self.gannet.check_exits()
            try:
                theirs = action(self.peer) if self.peer else None
            except OnlyGannet:
                self.end_peer()
            except FAILURES as error:
                self.note = f"nats-server failed in step {self.steps}: {str(error)[-300:]}"
                self.end_peer()
            if not self.peer or ours is None or theirs is None:
                return
            if not (found := differences(ours, theirs)):
                self.compared += 1
                return
            time.sleep(0.3)
        raise Violation("nats-server differs", "; ".join(found))

    def run(self, script: list[Step]) -> Outcome:
        shared = next((at for at, step in enumerate(script) if not FEATURES[step["do"]].compared), None)
        if shared is not None and not any(step["do"] == "probe" for step in script[:shared]):
            self.end_peer()  # There would be nothing to compare.
        try:
            for step in script:
                self.steps += 1
                self.both(functools.partial(perform, step=step))
            self.both(finish)
            self.end_peer()
            traffic_ends(self.gannet)
            self.gannet.check_exits()
            return Outcome(None, self.note, self.steps, self.compared)
        except FAILURES as error:
            return self.failure(error)
        finally:
            self.end_peer()
            self.gannet.ledger.stop_loads()
            self.gannet.close()

    def failure(self, error: Exception) -> Outcome:
        try:
            time.sleep(0.2)  # A dying node closes its connections before it can be seen to have exited.
            self.gannet.check_exits()
        except Violation as cause:
            error = cause
        if not isinstance(error, Violation):
            error = Violation(f"a step fails with {type(error).__name__}", error)
        said = sorted({each for node in self.gannet.env.started.running() for each in findings(node)})
        report = f"{error}\nin step {self.steps}; doctor {f'reports {said}' if said else 'is content'}"
        return Outcome(error.kind, report, self.steps, self.compared)


def play(programs: list[str | None], script: list[Step], folder: str) -> Outcome:
    return Play(programs, folder).run(script)


def play_alone(programs: list[str | None], script: list[Step], keep: Path | None = None) -> Outcome:
    """Plays a script in a network and a folder of its own. If it fails, the logs and configs go to `keep`."""
    with tempfile.TemporaryDirectory() as folder, network.private_namespace():
        outcome = play(programs, script, folder)
        servers.release_ports()
        if outcome.kind and keep:
            shutil.rmtree(keep, ignore_errors=True)
            shutil.copytree(folder, keep, ignore=shutil.ignore_patterns("store*", "backup*"))
        return outcome


def try_script(args: argparse.Namespace, name: str, script: list[Step]) -> Outcome:
    programs, start = [args.server, args.peer], time.monotonic()
    script = setup_script.without(script, args.without)
    outcome = play_alone(programs, script, args.out / name)
    line = f"{name}: {outcome.kind or 'ok'} ({outcome.compared} compared, {time.monotonic() - start:.0f} s)"
    if outcome.kind:
        script = script[: outcome.steps]
        file = args.out / f"{name}.jsonl"
        if args.shrink:
            file.write_text(setup_script.text_of(script, f"{name}: {outcome.kind}"))
            print(f"{line}; shrinking {file}", flush=True)
            peer = args.peer if outcome.kind == "nats-server differs" else None
            script = setup_script.shrink(script, lambda s: play_alone([args.server, peer], s).kind == outcome.kind)
        file.write_text(setup_script.text_of(script, f"{name}: {outcome.kind}"))
        line += f"\n{outcome.report}\n{setup_script.text_of(script)}again: {sys.argv[0]} {file}"
    elif outcome.report:
        line += f"\n{outcome.report}"
    print(line.replace("\n", "\n    "), flush=True)
    return outcome


def interrupt(*_: object) -> NoReturn:
    """Unwinds the process, which removes its servers and mounts. Further signals must not disturb that."""
    for number in ENDING_SIGNALS:
        signal.signal(number, lambda *_: None)
    raise KeyboardInterrupt


def try_in_worker(args: argparse.Namespace, name: str, script: list[Step]) -> Outcome:
    try:
        return try_script(args, name, script)
    except KeyboardInterrupt:
        os._exit(1)  # The pool would take the interrupt for a result, and give this worker the next script.


def try_all(args: argparse.Namespace, scripts: dict[str, list[Step]]) -> list[Outcome]:
    for number in ENDING_SIGNALS:
        signal.signal(number, interrupt)  # The workers inherit this.
    pool = concurrent.futures.ProcessPoolExecutor(args.jobs)
    try:
        futures = [pool.submit(try_in_worker, args, name, script) for name, script in scripts.items()]
        return [future.result() for future in futures]
    except KeyboardInterrupt:
        workers = multiprocessing.active_children()
        for worker in workers:
            worker.terminate()
        for worker in workers:
            worker.join()
        print("interrupted", file=sys.stderr, flush=True)
        os._exit(1)  # The shutdown of a pool can hang when its workers are gone.
    finally:
        pool.shutdown(cancel_futures=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scripts", nargs="*", type=Path, help="scripts to run instead of seeds")
    parser.add_argument("--server", type=os.path.abspath, default=str(ROOT / "build" / "gannet"))
    parser.add_argument("--peer", default=os.environ.get("NATS_SERVER"), help="default: $NATS_SERVER")
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="the first; default: a fresh one")
    parser.add_argument("--count", type=int, default=100)
    parser.add_argument("--jobs", type=int, default=1, help="how many set-ups run side by side")
    parser.add_argument("--without", action="append", default=[], metavar="NAME", help="a feature or a parameter")
    parser.add_argument("--shrink", action=argparse.BooleanOptionalAction, help="default: seeds, but not scripts")
    parser.add_argument("--out", type=Path, default=ROOT / "tests" / "out" / "setups", help="for failures")
    args = parser.parse_args()
    if not args.peer:
        parser.error("name a nats-server with --peer or NATS_SERVER")
    args.shrink = not args.scripts if args.shrink is None else args.shrink
    args.out.mkdir(parents=True, exist_ok=True)
    scripts = {path.stem: setup_script.read(path) for path in args.scripts}
    scripts = scripts or {f"seed-{seed}": setup_script.draw(seed) for seed in range(args.seed, args.seed + args.count)}
    outcomes = try_all(args, scripts)
    failed = sum(outcome.kind is not None for outcome in outcomes)
    print(f"{sum(outcome.compared for outcome in outcomes)} results were compared with nats-server's")
    print(f"{len(outcomes) - failed} passed, {failed} failed, 0 skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
