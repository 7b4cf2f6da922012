import http.client
import json
import subprocess
import warnings
from pathlib import Path

import pytest

SERVE = "chronik-effect serve --testing --kafka-port 0 --admin-port 0 --log-format json --topic orders"


class Broker:
    def __init__(self, ready):
        self.bootstrap = f"127.0.0.1:{ready['port']}"
        self.admin_port = ready["admin"]["port"]
        self.headers = {"content-type": "application/json"}
        if "keyFile" in ready["admin"]:
            self.headers["authorization"] = "Bearer " + Path(ready["admin"]["keyFile"]).read_text().strip()

    def call(self, name, **fields):
        connection = http.client.HTTPConnection("127.0.0.1", self.admin_port)
        connection.request("POST", f"/api/{name}", json.dumps(fields), self.headers)
        response = connection.getresponse()
        result = json.load(response)
        connection.close()
        assert response.status == 200, result["message"]
        return result


@pytest.fixture(scope="session")
def shared_broker():
    with subprocess.Popen(SERVE.split(), stdout=subprocess.PIPE) as process:
        try:
            # The broker prints one line when it is ready.
            yield Broker(json.loads(process.stdout.readline()))
        finally:
            process.terminate()


@pytest.fixture
def broker(shared_broker):
    shared_broker.call("Reset")
    yield shared_broker
    shared_broker.call("VerifyFaults")
    for warning in shared_broker.call("TestingStatus").get("warnings", []):
        warnings.warn(warning)
