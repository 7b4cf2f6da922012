import http.client
import json
import subprocess
import warnings
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

import pytest

import order_service

PROGRAM = Path(__file__).parent.parent / "node_modules/.bin/chronik-effect"
SERVE = "serve --testing --kafka-port 0 --admin-port 0 --log-format json --topic orders --topic invoices"
SHORT_TIMERS = {"retry.backoff.ms": 10, "reconnect.backoff.ms": 10, "reconnect.backoff.max.ms": 100}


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
    with subprocess.Popen([PROGRAM, *SERVE.split()], stdout=subprocess.PIPE) as process:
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


@pytest.fixture
def service(broker):
    stopping = Event()
    with ThreadPoolExecutor() as threads:
        running = threads.submit(order_service.run, broker.bootstrap, stopping, SHORT_TIMERS)
        yield
        stopping.set()
        running.result()
