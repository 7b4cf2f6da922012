const { withBroker, withCluster } = require("chronik-effect/testing/jest")

let used

// The broker is still open here, so that a hook can disconnect clients.
afterEach(() => expect(used.topic("orders")).toHaveRecordCount(1))

const run = async (kit) => {
  used = kit
  await kit.produce("orders", { value: Buffer.from([0xff]) })
  await expect(kit.topic("orders")).toHaveRecords([{ value: new Uint8Array([0xff]) }])
  await expect(kit.topic("orders")).not.toContainRecord({ value: "pen" })
}

test("a broker", withBroker(run), 30_000)

test(
  "a cluster, with options from a function",
  withCluster(() => ({ nodes: 2 }), run),
  30_000
)
