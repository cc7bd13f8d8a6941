"""Debian's aiosmtpd with a Maildir: server.py FOLDER PORT [SCHEME CERTIFICATE KEY]."""

import asyncio
import ssl
import sys

from aiosmtpd.handlers import Mailbox
from aiosmtpd.smtp import SMTP, AuthResult


class Handler(Mailbox):
    async def handle_MAIL(self, server, session, envelope, address, options):
        if address.startswith("nobody@"):
            return "550 5.7.1 This account may not send"
        envelope.mail_from = address
        return "250 OK"

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("nobody@"):
            return "550 5.1.1 No such mailbox"
        if address.startswith("later@"):
            return "450 4.2.0 Greylisted"
        envelope.rcpt_tos.append(address)
        return "250 OK"


def check_login(server, session, envelope, mechanism, given):
    is_right = (given.login, given.password) == (b"rehome", b"sesame")
    return AuthResult(success=is_right, handled=False)


async def serve(folder, port, scheme=None, *files):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    options = {"hostname": "mail.test"}
    if scheme:
        context.load_cert_chain(*files)
        options.update(auth_required=True, authenticator=check_login, auth_require_tls=False)
    if scheme == "smtp":
        options.update(tls_context=context, require_starttls=True)
    handler = Handler(folder)
    server = await asyncio.get_running_loop().create_server(
        lambda: SMTP(handler, **options),
        "127.0.0.1",
        int(port),
        ssl=context if scheme == "smtps" else None,
    )
    await server.serve_forever()


asyncio.run(serve(*sys.argv[1:]))
