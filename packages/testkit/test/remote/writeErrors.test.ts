/** A remote `produce()` fails with the errors of the admin client, which tests tell apart by their tags. */
import { expect, onTestFinished, test } from "vitest"
import { connectBroker, startBroker } from "../../src/index.ts"

test("a rejected write has the tag and the code of its cause", async () => {
  const host = await startBroker({
    adminPort: 0,
    remoteControl: true,
    schemaRegistry: true,
    topics: [{ name: "orders", config: { "max.message.bytes": 200 } }],
    config: { "auto.create.topics.enable": false }
  })
  onTestFinished(host.close)
  const { produce, registerSchema } = await connectBroker(host.admin)
  const missing = { _tag: "NotFound", code: "UNKNOWN_TOPIC_OR_PARTITION" }
  await expect(produce("order", { value: "a" })).rejects.toMatchObject(missing)
  await expect(produce("orders", { value: "a", partition: 1 })).rejects.toMatchObject(missing)
  const large = { value: "a".repeat(300) }
  await expect(produce("orders", large)).rejects.toMatchObject({ _tag: "InvalidInput", code: "MESSAGE_TOO_LARGE" })
  const encode = () => produce("orders", { value: { count: 1 } }, { valueSchema: "orders-value" })
  await expect(encode()).rejects.toMatchObject({ _tag: "NotFound" })
  await registerSchema("orders-value", '"int"')
  await expect(encode()).rejects.toMatchObject({ _tag: "InvalidInput" })
})
