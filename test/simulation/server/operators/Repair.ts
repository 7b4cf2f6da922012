/** The documented steps with which the operator brings the first cluster back. None of them accepts a new loss. */
import { resetPartition } from "@chronik-effect/client/admin/ResetAdmin.ts"
import { ElectLeadersApi } from "@chronik-effect/core/protocol/messages/43_ElectLeaders.ts"
import { Effect } from "effect"
import { Violation } from "../../check/Checker.ts"
import type { Place } from "../clients/ClientWorld.ts"
import { whyNotConverged } from "../ServerConvergence.ts"
import type { Host, Hosts } from "./Hosts.ts"
import { type OperatedCluster, PATIENCE_MS } from "./OperatedCluster.ts"
import { identityOn, type Volume } from "./Volume.ts"

const UNCLEAN_ELECTION = 1
/** How long the operator watches nodes that neither serve nor fail. */
const WATCH_MS = 2_000

const offlinePlaces = ({ image }: Hosts): ReadonlyArray<Place> =>
  [...image!.topics()].flatMap(({ name, partitions }) =>
    partitions.filter(({ leader }) => leader < 0).map(({ partition }) => ({ topic: name, partition }))
  )

/** Resets each offline partition whose loss was accepted, or holds an unclean election. All nodes must be running. */
export const giveUpOfflinePartitions = (site: OperatedCluster, hosts: Hosts): void => {
  if (!hosts.all.every((host) => hosts.serves(host))) return
  for (const { topic, partition } of offlinePlaces(hosts).filter((place) => hosts.isAccepted(place))) {
    site.ask(`giving up ${topic}:${partition}`, (kafka) =>
      Effect.gen(function* () {
        const { accepted } = yield* resetPartition(kafka, topic, partition, true)
        site.note(accepted ? "resets a partition" : "elects uncleanly", `${topic}:${partition}`)
        if (accepted) return
        const topicPartitions = [{ topic, partitions: [partition] }]
        const request = { electionType: UNCLEAN_ELECTION, topicPartitions, timeoutMs: WATCH_MS }
        yield* kafka.send(ElectLeadersApi, request)
      })
    )
  }
}

/** Returns the volume that the node last registered in the first cluster. */
const registeredVolume = (hosts: Hosts, { node }: Host): Volume =>
  hosts.volumeOf((directoryId) => directoryId === hosts.image!.brokers.get(node.node)!.directoryId)!

/** Returns the volume that the error names, or else the one that the cluster has registered. */
const volumeAskedFor = (site: OperatedCluster, hosts: Hosts, host: Host): Volume => {
  const { kind, message } = host.rejection!
  if (kind !== "last copy") return registeredVolume(hosts, host)
  const own = identityOn(host.node.disk)!.directoryId
  const named = hosts.volumeOf((directoryId) => directoryId !== own && message.includes(directoryId))
  if (named === undefined) throw new Violation("no-way-back", `the error names no volume: ${message}`)
  site.note("puts back the volume that the error names")
  return named
}

/** Changes volumes until every node serves in the first cluster. */
const startAllNodes = (site: OperatedCluster, hosts: Hosts): void => {
  const endMs = site.kernel.nowMs() + PATIENCE_MS
  for (;;) {
    const hasOutcome = ({ node, rejection }: Host): boolean => node.services !== undefined || rejection !== undefined
    site.within(WATCH_MS, () => hosts.all.every(hasOutcome))
    const missing = hosts.all.filter((host) => !hosts.serves(host))
    if (missing.length === 0) return
    if (site.kernel.nowMs() > endMs) {
      const states = missing.map(({ node, volume }) => `node ${node.node} on ${volume.name}`)
      throw new Violation("no-way-back", `with the volumes that the cluster asks for, ${states} cannot start`)
    }
    const wanted = new Map<Host, Volume>()
    for (const host of missing) {
      const isRejected = host.rejection !== undefined && host.volume.servedIn !== 1
      const volume = isRejected ? volumeAskedFor(site, hosts, host) : registeredVolume(hosts, host)
      if (isRejected || volume !== host.volume) wanted.set(host, volume)
    }
    if (wanted.size > 0) site.note("repairs by changing volumes")
    for (const host of wanted.keys()) hosts.stop(host, "gracefully")
    hosts.startAll(wanted)
  }
}

/** Brings the first cluster back to full health. */
export const repair = (site: OperatedCluster, hosts: Hosts): void => {
  startAllNodes(site, hosts)
  const missing = (): string | undefined => {
    const behind = hosts.all.find((host) => !hosts.isCaughtUp(host))
    return whyNotConverged(site.cluster.nodes) ?? (behind && `node ${behind.node.node} has not caught up`)
  }
  const mustGiveUp = (): boolean => offlinePlaces(hosts).some((place) => hosts.isAccepted(place))
  const endMs = site.kernel.nowMs() + PATIENCE_MS
  while (!site.within(WATCH_MS / 4, () => missing() === undefined)) {
    if (site.kernel.nowMs() > endMs) throw new Violation("not-repaired", `all nodes were started, but ${missing()}`)
    if (mustGiveUp()) giveUpOfflinePartitions(site, hosts)
  }
}
