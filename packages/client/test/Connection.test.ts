import { setImmediate } from "node:timers/promises"
import { setFlagsFromString } from "node:v8"
import { runInNewContext } from "node:vm"
import { Clock, Effect } from "effect"
import { expect, it } from "vitest"
import { Connection } from "../src/Connection.ts"

setFlagsFromString("--expose-gc")
const collectGarbage = runInNewContext("gc") as () => void

it("releases a request that has its response while later requests are in flight", async () => {
  const options = { host: "127.0.0.1", port: 1, clientId: "test", timeoutMs: 1_000 }
  const connection = new Connection(options, Effect.runSync(Clock.clockWith(Effect.succeed)))
  connection.attach({ write: () => {}, bufferedBytes: () => 0, close: () => {} })
  const submit = (correlationId: number): WeakRef<object> => {
    const received = () => {}
    connection.submit([], correlationId, 0, { received, failed: () => {} })
    return new WeakRef(received)
  }
  const requests = [submit(1), submit(2)]
  connection.receive(Uint8Array.of(0, 0, 0, 1), 0, 4)
  // A weak reference holds its target until the end of the event-loop tick.
  await setImmediate()
  collectGarbage()
  expect(requests.map((request) => request.deref() !== undefined)).toEqual([false, true])
  expect(connection.inFlight).toBe(1)
})
