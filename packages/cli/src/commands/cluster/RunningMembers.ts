/** Warns if `cluster recover` is used on a member of a cluster whose other nodes are not lost. */

import type { BrokerImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { nodeList } from "@chronik-effect/core/text/Plural.ts"
import { connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import * as Effect from "effect/Effect"

const CONNECT_TIMEOUT_MS = 1_000

type Member = Pick<BrokerImage, "nodeId" | "peerAddress">

const acceptsConnections = ({ peerAddress }: Member): Effect.Effect<boolean> => {
  if (peerAddress === undefined) return Effect.succeed(false)
  const target = { ...peerAddress, timeoutMs: CONNECT_TIMEOUT_MS }
  return connectSocket(target, { data: () => {}, closed: () => {} }).pipe(
    Effect.tap((socket) => Effect.sync(() => socket.close())),
    Effect.isSuccess
  )
}

export const runningWarnings = Effect.fnUntraced(function* (
  others: ReadonlyArray<Member>
): Effect.fn.Return<ReadonlyArray<string>> {
  const running = yield* Effect.filter(others, acceptsConnections, { concurrency: "unbounded" })
  if (running.length === 0) return []
  const nodes = running.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  return [
    `The peer port of ${nodeList(nodes)} still accepts connections, so the ` +
      'cluster may not be lost. Check it with "chronik-effect cluster status". A recovered node is a separate cluster ' +
      "and cannot rejoin with this directory. Do not let clients use both: each would get only some of the records."
  ]
})
