"""A SOAP service on Spyne, which checks each request against its schema and prints it.

Version 1.1 is served at /soap, and version 1.2 at /soap12.
"""

import base64
import os
from wsgiref.simple_server import make_server
from wsgiref.types import StartResponse, WSGIEnvironment

from spyne import Application, Boolean, Fault, ServiceBase, Unicode, rpc
from spyne.protocol.soap import Soap11, Soap12
from spyne.server.wsgi import WsgiApplication

LOGIN = "Basic " + base64.b64encode(b"rehome:crm word").decode()


class Crm(ServiceBase):
    @rpc(Unicode, Unicode, _returns=Boolean)
    def mayCall(_context: object, caller: str, callee: str) -> bool:
        print(f"asked: [{caller}] [{callee}]")
        if caller == "unknown":
            raise Fault("Client.NoSuchCustomer", "we do not know this caller")
        return caller != "mallory"


SERVICES = {
    path: WsgiApplication(
        Application(
            [Crm], "urn:example:crm", in_protocol=soap(validator="lxml"), out_protocol=soap()
        )
    )
    for path, soap in [("/soap", Soap11), ("/soap12", Soap12)]
}


def serve(environ: WSGIEnvironment, respond: StartResponse) -> object:
    if environ.get("HTTP_AUTHORIZATION") != LOGIN:
        respond("401 Unauthorized", [])
        return []
    return SERVICES[environ["PATH_INFO"]](environ, respond)


make_server("127.0.0.1", int(os.environ["PORT"]), serve).serve_forever()
