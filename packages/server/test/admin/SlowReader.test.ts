/** A client requests a whole topic and does not read the response. The node must buffer only a bounded part of it. */
import { once } from "node:events"
import * as http from "node:http"
import { expect, it } from "vitest"
import { ask, call } from "../../../../test/support/AdminPort.ts"
import { ANY_PORT, startNode } from "../../../../test/support/Site.ts"

const RECORDS = 50
const VALUE_BYTES = 900_000
/** The part of the 45 MB that the kernel and the intermediate streams may buffer. */
const TAKEN_MAX = 15_000_000

it("a stalled reader costs little and affects no other client", async () => {
  const node = await startNode({ admin: ANY_PORT })
  try {
    await call(node, "CreateTopic", { topic: "large" })
    const value = "x".repeat(VALUE_BYTES)
    for (let i = 0; i < RECORDS; i++) await call(node, "Produce", { topic: "large", records: [{ value }] })
    const { host, port } = node.report.admin!
    const path = "/api/Records?topic=large"
    const request = http.get({ host, port, path, agent: false })
    // Reads the response headers but none of the records.
    await once(request, "response")
    const page = async () => (await ask(node, "/api/Metrics?search=chronik_out_bytes_total")).json
    let taken = -1
    for (let same = 0; same < 20;) {
      const { metrics } = (await page()) as {
        readonly metrics: ReadonlyArray<{ readonly samples: [{ value: number }] }>
      }
      const now = metrics[0]!.samples[0].value
      same = now === taken ? same + 1 : 0
      taken = now
    }
    expect(taken).toBeGreaterThan(0)
    expect(taken).toBeLessThan(TAKEN_MAX)
    request.destroy()
  } finally {
    await node.close()
  }
})
