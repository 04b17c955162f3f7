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
    # HEAD has the same files as the entry's commit.
    is_unchanged: bool

    @property
    def minutes(self) -> float | None:
        return self.entry.minutes if self.entry else None

    @property
    def is_passing(self) -> bool:
        return self.entry is not None and self.entry.minutes is not None and not self.entry.has_failed

    @property
    def is_due(self) -> bool:
        """Whether a run would tell something new."""
        return not (self.is_passing and self.is_unchanged)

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
            return f"is recorded for {self.entry.commit[:8]}, which is not in the history of HEAD"
        past = f"{self.age} commit{'' if self.age == 1 else 's'} ago"
        text = f"has never passed, and was added {past}" if self.minutes is None else f"passed {past}"
        return text + (", has failed since" if self.entry.has_failed else "") + (", and is overdue" if self.is_overdue else "")


def standings(steps: Sequence[Step], repository: Repository) -> list[Standing]:
    """The stalest first: overdue steps, then those that failed or never passed, each by the share of its interval."""
    entries = Record(repository.root).read()
    result = []
    for step in steps:
        entry = entries.get(step.name)
        age = repository.age(entry.commit) if entry else None
        if entry is None or age is None:
            result.append(Standing(step, entry, math.inf, False))
        else:
            result.append(Standing(step, entry, age, repository.equals_head(entry.commit)))
    return sorted(result, key=lambda one: (not one.is_overdue, one.is_passing, -one.age / one.step.interval))


def list_new_steps(rotation: Sequence[Step], gate: Sequence[Step], repository: Repository) -> None:
    """Starts to count commits for new steps, and forgets removed ones. A step whose row was deleted is not new."""
    record = Record(repository.root)
    entries = record.read()
    changes: dict[str, Entry | None] = {step.name: Entry(repository.head(), None) for step in rotation
                                        if step.name not in entries and not repository.has_listed(step.name)}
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


def describe_coverage(rows: Sequence[Standing], repository: Repository) -> str:
    missing = [one.step.name for one in rows
               if not (one.is_passing and one.entry and math.isfinite(one.age) and repository.has_product_of(one.entry.commit))]
    if not missing:
        return "Every step has passed since the last change to the product."
    return f"Not passed since the last change to the product: {' '.join(missing)}"
