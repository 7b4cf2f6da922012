/** Node 1 starts in a cluster whose controller has the previous release, and holds the upgrade at an older format. */
import { encodeCommand } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { FORMAT_BASE, FORMAT_UNRAISED } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { PeerUnavailable } from "@chronik-effect/core/peer/RequestRpcs.ts"
import { convertCluster } from "@chronik-effect/server/cluster/Conversion.ts"
import { MetadataLog } from "@chronik-effect/server/metadata/MetadataLog.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { type Call, ClusterPeers } from "@chronik-effect/server/peer/PeerRpc.ts"
import { NodeIdentity } from "@chronik-effect/server/storage/directory/NodeIdentity.ts"
import { expect } from "@effect/vitest"
import { Effect, Exit, Fiber, Layer } from "effect"
import { TestClock } from "effect/testing"
import { failureOf } from "../../../../test/support/Reasons.ts"
import * as DiskMemory from "../../src/io/disk/DiskMemory.ts"
import { it } from "../Ambient.ts"
import { layerManual, ManualLog, registration } from "../metadata/MetadataHarness.ts"

/** Node 2 is down for the first `downMs`. Then it responds that it supports formats up to `format`. */
const convertBeside = (format: number, downMs: number) => {
  const log = new ManualLog()
  const release = { version: "0.2.0", format, directoryFormat: FORMAT_UNRAISED, holdsUpgrade: true, lacksSpace: false }
  const call = () =>
    Effect.clockWith((clock) =>
      clock.currentTimeMillisUnsafe() < downMs
        ? Effect.fail(new PeerUnavailable({ reason: "unreachable", message: "node 2 is down" }))
        : Effect.succeed(release)
    )
  const peers = { rpc: { call: call as Call, serve: () => Effect.void } } as unknown as ClusterPeers["Service"]
  const node = Layer.mergeAll(
    layerManual(log),
    Layer.succeed(MetadataLog, log.service),
    Layer.succeed(ClusterPeers, peers),
    Layer.provide(NodeIdentity.layer({ directory: "/data", nodeId: 1, lock: false }), DiskMemory.layer)
  )
  return Effect.gen(function* () {
    const store = yield* MetadataStore
    for (const nodeId of [1, 2]) log.inject(encodeCommand(registration(nodeId)))
    yield* store.awaitOffset(2)
    const converting = yield* Effect.forkChild(convertCluster())
    yield* TestClock.adjust("1 minute")
    return { exit: yield* Fiber.await(converting), format: store.image().format }
  }).pipe(Effect.provide(node))
}

it.effect.each([0, 5_000])("ends the hold if the other node responds after %i ms", (downMs) =>
  Effect.gen(function* () {
    expect(yield* convertBeside(FORMAT_BASE, downMs)).toEqual({ exit: Exit.void, format: FORMAT_BASE })
  })
)

it.effect("fails the start, and keeps the format, if the other node stays down", () =>
  Effect.gen(function* () {
    const { exit, format } = yield* convertBeside(FORMAT_BASE, Number.POSITIVE_INFINITY)
    expect(failureOf(exit)).toMatch(/uses data format 14, and this release needs format 20\..* Node 2 is down/)
    expect(format).toBe(FORMAT_UNRAISED)
  })
)

it.effect("fails the start, and keeps the format, if the other node's release is too old", () =>
  Effect.gen(function* () {
    const { exit, format } = yield* convertBeside(FORMAT_BASE - 1, 0)
    expect(failureOf(exit)).toContain("The release on node 2 does not support it.")
    expect(format).toBe(FORMAT_UNRAISED)
  })
)
