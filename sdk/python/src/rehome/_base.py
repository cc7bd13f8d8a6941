"""What the types of the protocol have beyond the schema."""

from dataclasses import dataclass


class HasHeaders:
    """A SIP message, or an HTTP request."""

    headers: list[tuple[str, str]]

    def header(self, name: str) -> str | None:
        """The first header of this name, in upper or lower case."""
        return next((value for its, value in self.headers if its.lower() == name.lower()), None)


@dataclass(frozen=True)
class Newer:
    """An event or error that was added to Rehome after this package was released."""

    type: str
