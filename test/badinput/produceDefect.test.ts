/** A broker bug in a Produce request that has waited for something closes that connection, and no other. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Codec } from "@chronik-effect/core/record/RecordBatch.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import { CodecPool } from "@chronik-effect/server/io/threads/CodecPool.ts"
import { Context } from "effect"
import { expect, test } from "vitest"
import { openNode } from "../support/OpenNode.ts"
import { ConnectionClosed, Peer } from "../support/raw/Peer.ts"
import { createTopic, NOW, produce } from "../support/raw/Requests.ts"

const batchOf = (bytes: number) =>
  buildBatch([{ timestamp: NOW, value: new Uint8Array(bytes) }], { codec: Codec.LZ4, compress })

test("an exception after the validation of a large batch closes only its connection", async () => {
  // The result has neither a batch nor a rejection, which the real pool never returns.
  const brokenPool = Context.make(CodecPool, { submit: (_, done) => void setImmediate(() => done({})) })
  await using node = await openNode({}, "info", brokenPool)
  using affected = await Peer.connect(node.port)
  using other = await Peer.connect(node.port)
  const topic = await createTopic(other, "defect", {})
  await expect(produce(affected, topic, batchOf(1024 * 1024))).rejects.toThrow(ConnectionClosed)
  await expect.poll(() => node.errors.join("\n")).toContain("an internal error occurred in a produce request")
  expect(await produce(other, topic, batchOf(10))).toMatchObject({ errorCode: ErrorCode.NONE, baseOffset: 0 })
  expect(node.listener.hasReferences()).toBe(false)
})
