"""What the three scripts share: one batch of the admin API makes a whole customer, or nothing.

export REHOME_URL=https://10.1.0.1:8080 REHOME_CA_FILE=ca.pem REHOME_TOKEN=$(cat admin.token)
"""

import hashlib
import json
import os
import secrets
import ssl
import sys
import urllib.error
import urllib.request
from typing import Any

Objects = dict[str, dict[str, Any]]


def onboard(domain: str, tenant: dict[str, Any], objects: Objects) -> None:
    """Makes a new tenant with its objects, and prints its token and the passwords of its users."""
    token = secrets.token_urlsafe(24)
    fields = tenant | {"token_sha256": hashlib.sha256(token.encode()).hexdigest()}
    # A second run must not replace the token and the passwords that the customer has been given.
    edits = [{"verb": "put", "path": domain, "fields": fields, "if_absent": True}]
    passwords = {}
    for path, fields in objects.items():
        kind, name = path.split("/")
        if kind == "users":
            passwords[name] = secrets.token_hex(12)
            fields["password"] = passwords[name]
        edits.append({"verb": "put", "path": f"{domain}/{path}", "fields": fields})
    request = urllib.request.Request(
        os.environ["REHOME_URL"] + "/v1/batch",
        json.dumps({"edits": edits}).encode(),
        {
            "Authorization": "Bearer " + os.environ["REHOME_TOKEN"],
            "Content-Type": "application/json",
        },
    )
    trust = ssl.create_default_context(cafile=os.environ.get("REHOME_CA_FILE"))
    try:
        with urllib.request.urlopen(request, timeout=60, context=trust) as answer:
            for warning in json.load(answer).get("warnings", []):
                print("warning:", warning, file=sys.stderr)
    except urllib.error.HTTPError as refusal:
        sys.exit(f"{domain} was not made: {refusal.read().decode()}")
    print(json.dumps({"domain": domain, "token": token, "passwords": passwords}, indent=2))
