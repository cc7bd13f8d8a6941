"""Keeps each `print` whole, because handlers run in several threads and tests wait for lines."""

import builtins
import threading
from typing import Any

_LOCK = threading.RLock()
_PRINT = builtins.print


def _print_whole(*values: object, **options: Any) -> None:
    with _LOCK:
        _PRINT(*values, **options)


builtins.print = _print_whole
