"""Find out what one resource does without faults or rivals. Only that is required of it later."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from typing import Final, TypeVar

from jepsen_lite.checkers.objects import State
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.targets.app.changes import Change, Template, marker_of_update
from jepsen_lite.targets.app.fields import Place, count, leaves, name_of, places_of
from jepsen_lite.targets.app.http import Call, Response
from jepsen_lite.targets.app.resources import Created, Resource, Until
from jepsen_lite.targets.app.session import FAILURES, Session, acknowledged, creating

PROMPT_SECONDS, PATIENT_SECONDS = 2.0, 30.0
"""How long a write may take to show, and how long if it may be late."""

_IDS_MAX: Final = 8
_FIELDS_MAX: Final = 5
"""How many fields are tried as the id of an object, and for an update."""

_NO_SUCH_METHOD: Final = (404, 405, 501)
_QUOTE_MAX: Final = 160

Found = TypeVar("Found")


class UnusableError(Exception):
    """A resource cannot be tested. The argument says why."""


class RefusedError(UnusableError):
    """The application has refused a write. It may accept it once another resource has objects."""


class UnseenError(UnusableError):
    """An acknowledged write has not shown, which may be a total loss."""


class WrongUntilError(Exception):
    """`--until` is a bare word, but the objects are JSON. The argument has the form to use."""


@dataclass
class Experiments:
    """The experiments in *session*, on objects with *markers*. *mask* hides a text's secrets."""

    session: Session
    markers: Iterator[int]
    mask: Callable[[str], str]
    gaps: list[Gap] = field(default_factory=list)
    """The parts of the usable resources that are left out."""
    was_denied: bool = False

    def learn_objects(self, resource: Resource, until: Until | None, *, insists: bool) -> Created:
        """Return an object whose resource has all that is needed to recognize its objects.

        Unless it *insists*, *until* applies only if the object has that field.
        Raise `UnusableError`.
        """
        if not count(marker := next(self.markers), resource.create(marker)):
            raise UnusableError("it has no field that can hold a marker")
        response = self._post(resource, marker)
        paths, is_late = resource.paths(marker, response), bool(until and insists)
        sources = _likeliest(list(paths))
        first = self._find(resource, sources, marker, response, is_late=is_late)
        # A wrong field can equal the id of one object by chance, but not that of two.
        response = self._post(resource, marker := next(self.markers), "a second one")
        sources = sources[sources.index(first.resource.id_source) :]
        second = self._find(resource, sources, marker, response, is_late=is_late)
        first = replace(first, resource=second.resource, path=paths[second.resource.id_source])
        if self.session.fetch(first) is not State.PRESENT or first.path == second.path:
            raise UnusableError("a second object replaces the first, so a loss would not show")
        resource = replace(
            first.resource, until=until and self._until(first, until, insists=insists)
        )
        kept = self._kept(first) & self._kept(second)
        return replace(first, resource=replace(resource, kept=kept))

    def learn_changes(self, resource: Resource) -> tuple[Change, ...]:
        """Return the updates and deletions of *resource* that work."""
        changes: list[Change] = []
        for template in resource.templates:
            try:
                changes += self._changes_of(resource, template)
            except (UnusableError, *FAILURES) as error:
                is_offered = template.is_declared or isinstance(error, UnseenError)
                code = GapCode.PARTLY_CHECKED if is_offered else GapCode.NOT_APPLICABLE
                remedy = "if that is not intended, look at web's log in the report"
                self.gaps.append(Gap(code, resource.kind_of(template), str(error), remedy))
        return tuple(changes)

    def quote(self, response: Response) -> str:
        """Return the start of *response*, for a message."""
        self.was_denied |= response.status in {401, 403}
        return " ".join(self.mask(str(response)).split())[:_QUOTE_MAX]

    def _post(self, resource: Resource, marker: int, which: str = "it") -> Response:
        call = creating(resource, marker)
        if not (response := self.session.send(call)).is_ok:
            raise self._refusal(which, call, response)
        return response

    def _refusal(self, which: str, call: Call, response: Response) -> RefusedError:
        sent = f", for the body {self.mask(call.body)[:_QUOTE_MAX]}" if call.body else ""
        return RefusedError(f"{which} got {self.quote(response)}{sent}")

    def _get(self, created: Created) -> Response:
        """Fetch *created*. A server may drop the connection if there is no such object."""
        try:
            return self.session.get(created)
        except FAILURES as error:
            return Response(0, f"(no response: {error})")

    def _never_created(self, like: Created) -> tuple[int, Response]:
        """Fetch an object that does not exist. Return the marker that it would have, too."""
        unused, stem = next(self.markers), like.path.rstrip("/")
        parent, _, name = stem.rpartition("/")
        path = f"{parent}/{name[: -len(str(unused))]}{unused}{like.path.removeprefix(stem)}"
        if count(like.marker, like.path):
            path = like.path.replace(str(like.marker), str(unused))
        return unused, self._get(replace(like, marker=unused, path=path))

    def _confirmed(self, created: Created) -> Created | None:
        """Return *created* if its path shows its marker, and not just because the path has it."""
        resource, fetched = created.resource, self._get(created)
        if resource.shows(created.marker, fetched) and count(created.marker, created.path):
            unused, control = self._never_created(created)
            resource = replace(resource, echoes=count(unused, control.text) * control.is_ok)
        return (
            replace(created, resource=resource) if resource.shows(created.marker, fetched) else None
        )

    def _find(
        self,
        resource: Resource,
        sources: list[Place],
        marker: int,
        response: Response,
        *,
        is_late: bool,
    ) -> Created:
        """Return the new object, at the first of the *sources* of an id that leads to it."""
        paths = resource.paths(marker, response)
        candidates = [
            Created(replace(resource, id_source=source), marker, paths[source], response)
            for source in sources
            if source in paths
        ]

        def look() -> Created | None:
            return next(filter(None, map(self._confirmed, candidates)), None)

        if found := _await(look, is_late=is_late or response.status == 202):
            return found
        got = f"it got {response.status}, but"
        if not candidates:
            raise UnseenError(f"{got} no id: {self.quote(response)}")
        best = candidates[0]
        fetched, sent = self._get(best), best.resource.create(marker).data
        why = f"{got} GET {best.shown_path} does not show its marker: {self.quote(fetched)}"
        _, control = self._never_created(best)
        marked = set(map(name_of, places_of(marker, sent)))
        hides_marker = marked.isdisjoint(name_of(place) for place, _ in leaves(fetched.data))
        if fetched.status == 200 and control.status in {404, 410} and hides_marker:
            raise UnusableError(
                f"GET {best.shown_path} has none of the fields that can hold a marker"
            )
        raise UnseenError(why)

    def _until(self, created: Created, until: Until, *, insists: bool) -> Until | None:
        """Return *until*, once the object is finished, or None if it does not apply."""
        fetched = self.session.get(created)
        if until.place is None and isinstance(fetched.data, dict | list):
            raise WrongUntilError(_form_of(until.text, fetched))
        if not (insists or until.values_in(fetched) or until.is_met(fetched)):
            reason = f"its objects lack the field of --until {until.text}, so they were not awaited"
            remedy = "if they get that field later, name the resource with --resource"
            self.gaps.append(Gap(GapCode.PARTLY_CHECKED, created.resource.creation, reason, remedy))
            return None
        if not _await(lambda: until.is_met(self.session.get(created)), is_late=True):
            last = self.quote(self.session.get(created))
            raise UnseenError(
                f"after {PATIENT_SECONDS:g} s, GET {created.shown_path} does not say "
                f"{until.text}: {last}"
            )
        return until

    def _kept(self, created: Created) -> frozenset[Place]:
        """Return the outermost place of each field that has come back with the marker."""
        marker = created.marker
        sent = set(map(name_of, places_of(marker, created.resource.create(marker).data)))
        shown = reversed(places_of(marker, self.session.get(created).data))
        return frozenset({name_of(at): at for at in shown if name_of(at) in sent}.values())

    def _changes_of(self, resource: Resource, template: Template) -> list[Change]:
        if template.method == "DELETE":
            return [self._try(resource, Change(template))]
        works: list[Change] = []
        unseen: list[str] = []
        refusal = "it has no field that can hold a marker"
        for place in template.fields(next(self.markers))[:_FIELDS_MAX]:
            try:
                works.append(self._try(resource, Change(template, place)))
            except RefusedError as error:
                refusal = str(error)
            except UnseenError as error:
                unseen.append(str(error))
            if len(works) == (1 if template.method == "PUT" else 2):
                break
        if not works:
            raise UnseenError(unseen[0]) if unseen else RefusedError(refusal)
        remedy = "if the field is meant to be stored, look at web's log in the report"
        for reason in unseen:
            self.gaps.append(
                Gap(GapCode.PARTLY_CHECKED, resource.kind_of(template), reason, remedy)
            )
        return self._as_rivals(resource, works)

    def _try(self, resource: Resource, change: Change) -> Change:
        """Return *change* with what it needs and where it shows, or raise `UnusableError`.

        Its object is read beforehand only if need be, because a cache may then stay stale.
        """
        if change.template.is_conditional:
            change = replace(change, reads_first=True)
        created = self._unread(resource)
        (call,) = self.session.calls(created, [change])
        response = self.session.send(call)
        if response.status in _NO_SUCH_METHOD:
            raise UnusableError(f"it got {response.status}")
        if not response.is_ok:
            if change.reads_first:
                raise self._refusal("it", call, response)
            return self._try(resource, replace(change, reads_first=True))
        written = marker_of_update(created.marker, 0)

        def has_effect() -> bool:
            shown = self.session.shown(created, [change])
            return written in shown if change.field else not shown

        if not _await(has_effect, is_late=response.status == 202):
            moved = resource.paths(created.marker, response).get(resource.id_source)
            if moved and written in self.session.shown(replace(created, path=moved), [change]):
                raise RefusedError("it moves the object to another path")
            what = f"the update of {'.'.join(change.field)}" if change.field else "the deletion"
            raise UnseenError(f"{what} got {response.status}, but GET never showed it")
        places = places_of(written, self.session.get(created).data)
        named = [place for place in places if name_of(place) == name_of(change.field)]
        return replace(change, shown_at=frozenset((named or places)[:1]))

    def _as_rivals(self, resource: Resource, works: list[Change]) -> list[Change]:
        """Return the updates that *work*, with what they do to each other in either order."""
        pairs = dict.fromkeys([(works[0], works[-1]), (works[-1], works[0])])
        results = [self._try_in_turn(resource, pair) for pair in pairs]
        is_whole = len(works) == 1 or not all(is_kept for is_kept, _ in results)
        if is_whole and len(works) > 1:
            reason = "an update of one field resets another, so a lost update would not show"
            remedy = "if that is not intended, change only the fields that were sent"
            self.gaps.append(
                Gap(GapCode.PARTLY_CHECKED, resource.kind_of(works[0]), reason, remedy)
            )
        is_guarded = all(status == 412 for _, status in results)
        return [replace(one, is_whole=is_whole, is_guarded=is_guarded) for one in works]

    def _try_in_turn(self, resource: Resource, pair: tuple[Change, Change]) -> tuple[bool, int]:
        """Send two updates that start from one state, one after the other.

        Return whether the first still shows, and the status of the second.
        """
        created = self._unread(resource)
        _, second = map(self.session.send, self.session.calls(created, pair))

        def shows(turn: int) -> bool:
            return marker_of_update(created.marker, turn) in self.session.shown(created, pair)

        if not _await(lambda: shows(1 if second.is_ok else 0), is_late=second.status == 202):
            raise UnseenError(f"a second update got {second.status}, and GET never showed the last")
        return shows(0), second.status

    def _unread(self, resource: Resource) -> Created:
        """Return a new object that no cache has. A later one shows that it has been stored."""
        markers = next(self.markers), next(self.markers)
        created, later = (acknowledged(resource, one, self._post(resource, one)) for one in markers)
        _await(lambda: self.session.fetch(later) is State.PRESENT, is_late=False)
        return created


def _likeliest(sources: list[Place]) -> list[Place]:
    """Return the first few *sources*, and the last, which is the whole `Location` if any."""
    return [*sources[: _IDS_MAX - 1], *sources[_IDS_MAX - 1 :][-1:]]


def _await(look: Callable[[], Found], *, is_late: bool) -> Found:
    """Return the first true result of *look*, or its last."""
    deadline = time.monotonic() + (PATIENT_SECONDS if is_late else PROMPT_SECONDS)
    while True:
        is_last = time.monotonic() >= deadline
        if (found := look()) or is_last:
            return found
        time.sleep(0.1)


def _form_of(word: str, fetched: Response) -> str:
    """Return what `--until` *word* probably means."""
    for place, value in leaves(fetched.data, in_lists=False):
        if value == word or place[-1:] == (word,):
            return f"{'.'.join(place)}={word if value == word else 'true'}"
    return f"status={word}"
