/** A producer with acks=0 may close its connection right after its last request. All of its requests still count. */

import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { expect, test } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { expectNoLeaks, openNode } from "../support/OpenNode.ts"
import { Peer } from "../support/raw/Peer.ts"
import { batchOf, createTopic, latestOffset, NOW, produceRequest } from "../support/raw/Requests.ts"

const files = await signedCertificates([{ file: "node", subject: "CN=node", names: ["127.0.0.1"] }], 1)
const TLS = {
  listeners: "SSL://127.0.0.1:0",
  "ssl.keystore.type": "PEM",
  "ssl.keystore.key": files.get("node")!,
  "ssl.keystore.certificate.chain": files.get("node")!
}
/** The connection's later requests wait while this batch is validated. */
const large = buildBatch([{ timestamp: NOW, value: new Uint8Array(30_000_000) }], { codec: Codec.ZSTD, compress })

test.each([
  ["without TLS", {}],
  ["with TLS", TLS]
])("requests that wait behind a large batch survive the client's close, %s", async (_, configs) => {
  await using node = await openNode(configs)
  const connect = () => (configs === TLS ? Peer.connectTls(node.port, files.get("ca.pem")!) : Peer.connect(node.port))
  using reader = await connect()
  using producer = await connect()
  const topic = await createTopic(reader, "closed")
  const batches = [large, batchOf(["a"]), large, batchOf(["b"]), large]
  for (const batch of batches) producer.sendRequest(ProduceApi, 9, produceRequest(topic, batch, { acks: 0 }))
  producer.end()
  await producer.closed
  await expect.poll(() => latestOffset(reader, topic), { timeout: 10_000 }).toBe(batches.length)
  await expectNoLeaks(node, 1)
})
