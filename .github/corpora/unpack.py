"""Makes the folder for REHOME_CORPORA from the archives in Appendix A of RFC 4475 and RFC 5118.

Usage: unpack.py RFCS FOLDER

RFCS is a folder with rfc4475.txt.gz and rfc5118.txt.gz below it, such as /usr/share/doc with
Debian's doc-rfc-informational. The manifests beside this script give each message's checksum,
and our reading of what the RFC expects of it (model-labelled).
"""

import base64
import csv
import gzip
import hashlib
import io
import re
import shutil
import sys
import tarfile
from pathlib import Path


def archived_messages(rfc: Path) -> list[bytes]:
    """Returns the files of the archive that an RFC prints in base64."""
    text = gzip.decompress(rfc.read_bytes()).decode()
    printed = text.split("-- BEGIN MESSAGE ARCHIVE --")[-1].split("-- END MESSAGE ARCHIVE --")[0]
    lines = re.findall(r"^ *(\S+) *$", printed, re.MULTILINE)
    with tarfile.open(fileobj=io.BytesIO(base64.b64decode("".join(lines)))) as archive:
        files = [archive.extractfile(member) for member in archive]
        return [file.read() for file in files if file is not None]


def for_the_wire(message: bytes) -> bytes:
    """Gives a message CRLF and a right Content-Length, which the archive of RFC 5118 lacks."""
    head, _, body = message.replace(b"\n", b"\r\n").partition(b"\r\n\r\n")
    head = re.sub(rb"(Content-Length: *)\d+", rb"\g<1>%d" % len(body), head)
    return head.removesuffix(b"\r\n") + b"\r\n\r\n" + body


def unpack(rfc: Path, manifest: Path, folder: Path) -> None:
    """Writes each message that the manifest lists, and fails if none has its checksum."""
    by_checksum = {}
    for message in archived_messages(rfc):
        for form in (message, for_the_wire(message)):
            by_checksum[hashlib.sha256(form).hexdigest()] = form
    for row in csv.DictReader(manifest.read_text().splitlines()):
        if row["sha256"] not in by_checksum:
            sys.exit(f"{rfc} lacks {row['file']}")
        file = folder / row["file"]
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(by_checksum[row["sha256"]])
    shutil.copy(manifest, folder / "manifest.csv")


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    for manifest in Path(__file__).parent.glob("*.csv"):
        rfc = next(Path(sys.argv[1]).rglob(f"{manifest.stem}.txt.gz"), None)
        if rfc is None:
            sys.exit(f"{sys.argv[1]} has no {manifest.stem}.txt.gz")
        unpack(rfc, manifest, Path(sys.argv[2]) / manifest.stem)


main()
