"""Scripts of random set-ups: the table of features, drawing a script from a seed, and shrinking one.

A script is a list of steps. A step is a JSON object: `do` names a feature, and the other members are its parameters.
"""

import json
import random
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

Step = dict[str, Any]
STEPS = range(5, 13)
PLAIN_SHARE = 0.45  # How often a parameter keeps its plain value.
COMPARED_SHARE = 0.35  # How many seeds draw only features that nats-server has too.


class Earlier:
    """A parameter that names an earlier step of one of these features. It is optional if it has a plain value."""

    REQUIRED = object()

    def __init__(self, *features: str, plain: Any = REQUIRED) -> None:
        self.features, self.plain = features, plain


class Feature(NamedTuple):
    run: Callable[..., Any]
    parameters: dict[str, list[Any] | Earlier]
    weight: float
    compared: bool
    tolerant: bool
    setting: bool
    then: str | None

    def plain(self) -> Step:
        values = {key: kind.plain if isinstance(kind, Earlier) else kind[0] for key, kind in self.parameters.items()}
        return {key: value for key, value in values.items() if value is not Earlier.REQUIRED}

    def references(self) -> dict[str, Earlier]:
        return {key: kind for key, kind in self.parameters.items() if isinstance(kind, Earlier)}


FEATURES: dict[str, Feature] = {}


def feature(
    weight: float,
    compared: bool = True,
    tolerant: bool = False,
    setting: bool = False,
    then: str | None = None,
    **parameters: Any,
) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Adds a function to the table of features. Each parameter is a list of values, the plain one first, or Earlier.

    compared: nats-server has the feature too, and must return the same from the function.
    tolerant: the step may run while a link is cut or a disk is full. Before any other step, the set-up is repaired.
    setting:  the function gets the sites' configs to change, instead of the running set-up.
    then:     the feature of a step that mostly follows, and shows this step's effect.
    """

    def add(run: Callable[..., Any]) -> Callable[..., Any]:
        FEATURES[run.__name__] = Feature(run, parameters, weight, compared, tolerant, setting, then)
        return run

    return add


def arguments(step: Step) -> Step:
    """Returns all arguments of the step's function."""
    return FEATURES[step["do"]].plain() | {key: value for key, value in step.items() if key != "do"}


# ---- drawing ----


def add_step(script: list[Step], name: str, chance: random.Random) -> None:
    """Appends a step of this feature, after the steps that it needs."""
    step: Step = {"do": name}
    plain = FEATURES[name].plain()
    for key, kind in FEATURES[name].parameters.items():
        if isinstance(kind, Earlier):
            if key not in plain and not any(each["do"] in kind.features for each in script):
                add_step(script, chance.choice(kind.features), chance)
            kind = [each["name"] for each in script if each["do"] in kind.features]
        else:
            kind = kind[1:]
        if kind and (key not in plain or chance.random() > PLAIN_SHARE):
            step[key] = chance.choice(kind)
    if any(name in kind.features for each in FEATURES.values() for kind in each.references().values()):
        step["name"] = f"{name}{1 + sum(each['do'] == name for each in script)}"
    script.append({key: value for key, value in step.items() if key not in plain or value != plain[key]})
    if FEATURES[name].then and chance.random() < 0.8:
        add_step(script, FEATURES[name].then, chance)


def draw(seed: int) -> list[Step]:
    """Returns the script of a seed. It uses only some of the features, so that each of them meets the others often."""
    chance = random.Random(seed)
    compared = chance.random() < COMPARED_SHARE
    names = [name for name, each in sorted(FEATURES.items()) if each.weight and (each.compared or not compared)]
    chosen = [name for name in names if chance.random() < 0.3 + FEATURES[name].weight / 10] or names
    script: list[Step] = []
    add_step(script, "hub", chance)
    for name in chance.choices(["leaf", "front"], [3, 1], k=chance.choice([0, 1, 1, 1, 2])):
        add_step(script, name, chance)
    for name in chance.choices(chosen, [FEATURES[name].weight for name in chosen], k=chance.choice(STEPS)):
        add_step(script, name, chance)
    return script


# ---- shrinking ----


def whole(script: list[Step]) -> list[Step]:
    """Removes the references to missing steps, and the steps that cannot do without them."""
    kept: list[Step] = []
    for step in script:
        row, names = FEATURES[step["do"]], {each.get("name") for each in kept}
        missing = {key for key in row.references() if key in step and step[key] not in names}
        if missing <= row.plain().keys():
            kept.append({key: value for key, value in step.items() if key not in missing})
    return kept


def without(script: list[Step], words: list[str]) -> list[Step]:
    """Removes the steps of these features, and gives parameters of these names their plain values."""
    steps = [step for step in script if step["do"] not in words]
    return whole([{key: value for key, value in step.items() if key not in words} for step in steps])


def smaller(script: list[Step]) -> Iterator[Callable[[list[Step]], list[Step]]]:
    """Yields the changes to try: each removes a feature or a step, or gives a parameter its plain value."""
    names = [step["do"] for step in script]
    for name in sorted({name for name in names if names.count(name) > 1}):
        yield lambda steps, name=name: [step for step in steps if step["do"] != name]
    for at in reversed(range(1, len(script))):
        yield lambda steps, at=at: [step for step in steps if step["#"] != at]
    for at, step in enumerate(script):
        for key in sorted(step.keys() & FEATURES[step["do"]].plain().keys()):
            yield lambda steps, at=at, key=key: [
                {k: v for k, v in each.items() if (each["#"], k) != (at, key)} for each in steps
            ]


def shrink(script: list[Step], fails: Callable[[list[Step]], bool]) -> list[Step]:
    """Tries each change once, and keeps it if the script still fails."""

    def bare(steps: list[Step]) -> list[Step]:
        return [{key: value for key, value in step.items() if key != "#"} for step in steps]

    best = [step | {"#": at} for at, step in enumerate(script)]
    for change in smaller(script):
        candidate = whole(change(best))
        if candidate != best and fails(bare(candidate)):
            best = candidate
    return bare(best)


# ---- files ----


def text_of(script: list[Step], comment: str = "") -> str:
    return "".join([*(f"# {line}\n" for line in comment.splitlines()), *(json.dumps(step) + "\n" for step in script)])


def read(path: Path) -> list[Step]:
    return [json.loads(line) for line in path.read_text().splitlines() if line and not line.startswith("#")]
