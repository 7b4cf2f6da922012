/**
 * Nodes that were started from an old copy of their disk (rule 18). Such a one has forgotten what it has promised and acknowledged, so
 * nothing that it says about the metadata log may count: not a vote, not an entry. Its registration is refused as soon as somebody leads,
 * and it ends; this is for the time until then.
 *
 * That a later start has been is known from its registration. One that is in this node's log is proof enough, committed or not, unless it
 * is itself one that is refused.
 */
import { decodeCommand, mayRegister } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { isOutdated } from "@chronik-effect/core/metadata/Incarnation.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { SharedLog } from "../metadata/MetadataLog.ts"
import type { PeerIdentity } from "../peer/Peers.ts"

interface Life {
  readonly directoryId: string
  readonly incarnation: number
}

/** The registration of `life` is refused behind that of `before`. */
const isRefused = (life: Life, before: Life | undefined): boolean =>
  before !== undefined && isOutdated(life.incarnation, before.incarnation)

export const makeOldLives = (
  log: Pick<SharedLog, "takeFound">,
  image: () => MetadataImage
): ((peer: PeerIdentity) => boolean) => {
  const found = new Map<number, Life>()
  for (const bytes of log.takeFound()) {
    // Most are something else, and there may be many.
    if (!mayRegister(bytes)) continue
    const command = decodeCommand(bytes)
    if (command._tag !== "RegisterNode" || isRefused(command, found.get(command.nodeId))) continue
    found.set(command.nodeId, command)
  }
  return ({ node, directoryId, incarnation }) => {
    if (incarnation === undefined) return false
    const proves = (life: Life | undefined) =>
      life?.directoryId === directoryId && isOutdated(incarnation, life.incarnation)
    const registered = image().brokers.get(node)
    const logged = found.get(node)
    return proves(registered) || (logged !== undefined && !isRefused(logged, registered) && proves(logged))
  }
}
