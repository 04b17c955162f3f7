"""Decides from the record which steps of the rotation are due."""
import dataclasses
import math
from collections.abc import Sequence

from record import RECORD, Entry, Record, Repository
from steps import Step

# The gate fails once a step has not passed for this many commits.
MAX_AGE = 300
MAX_STEP_MINUTES = 30
MAX_TOTAL_MINUTES = 240
# A step may start if it is expected to end within this multiple of the time that was asked for.
OVERRUN = 1.2


@dataclasses.dataclass(frozen=True)
class Standing:
    step: Step
    entry: Entry | None
    # Commits since the entry's. Infinite without an entry, or if its commit is not in the history.
    age: float
    # It has passed on the files of HEAD, so that running it again would tell nothing new.
    is_current: bool

    @property
    def minutes(self) -> float | None:
        return self.entry.minutes if self.entry else None

    @property
    def is_overdue(self) -> bool:
        return self.age > self.step.interval

    @property
    def expected_minutes(self) -> float:
        return MAX_STEP_MINUTES / 2 if self.minutes is None else self.minutes

    def fits(self, minutes_spent: float, minutes_asked: float) -> bool:
        return minutes_spent < minutes_asked and minutes_spent + self.expected_minutes <= minutes_asked * OVERRUN

    def describe(self) -> str:
        if not self.entry:
            return f"is not in {RECORD}"
        if math.isinf(self.age):
            return f"is recorded for {self.entry.commit[:8]}, which is not in the history of HEAD (a shallow clone?)"
        past = f"{self.age} commit{'' if self.age == 1 else 's'} ago"
        text = f"has never passed, and was added {past}" if self.minutes is None else f"passed {past}"
        return text + (", and is overdue" if self.is_overdue else "")


def standings(steps: Sequence[Step], repository: Repository) -> list[Standing]:
    """The stalest first: overdue steps, then those that have never passed, each by the share of its interval."""
    entries = Record(repository.root).read()
    result = []
    for step in steps:
        entry = entries.get(step.name)
        age = repository.age(entry.commit) if entry else None
        if entry is None or age is None:
            result.append(Standing(step, entry, math.inf, False))
        else:
            result.append(Standing(step, entry, age, entry.minutes is not None and repository.equals_head(entry.commit)))
    return sorted(result, key=lambda one: (not one.is_overdue, one.minutes is not None, -one.age / one.step.interval))


def list_new_steps(rotation: Sequence[Step], gate: Sequence[Step], repository: Repository) -> None:
    """Starts to count commits for the steps that the record lacks, and forgets those that no longer exist."""
    record = Record(repository.root)
    entries = record.read()
    changes: dict[str, Entry | None] = {step.name: Entry(repository.head(), None) for step in rotation
                                        if step.name not in entries}
    changes |= dict.fromkeys(entries.keys() - {step.name for step in (*rotation, *gate)})
    if changes:
        record.update(changes)


def table(rows: Sequence[Standing]) -> str:
    def row(name: str, minutes: float | None, limit: int, text: str) -> str:
        too_long = f"; it should take at most {limit} minutes" if minutes and minutes > limit else ""
        return f"{name:<17}{'' if minutes is None else f'{minutes:.1f}':>7}  {text}{too_long}"

    return "\n".join([
        f"{'step':<17}minutes",
        *(row(one.step.name, one.minutes, MAX_STEP_MINUTES, one.describe()) for one in rows),
        row("total", sum(one.minutes or 0 for one in rows), MAX_TOTAL_MINUTES,
            f"{sum(one.is_overdue for one in rows)} of {len(rows)} steps are overdue")])
