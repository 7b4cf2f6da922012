/**
 * Damages objects in the store, and checks that no last good copy is deleted. An object can rot just after it was read
 * back, so the rule is that damaged bytes are the only copy only if the cluster has once read them intact.
 */
import type { Extent } from "@chronik-effect/core/archive/Format.ts"
import { packKey } from "@chronik-effect/core/archive/Names.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { Archive } from "@chronik-effect/server/archive/service/Archive.ts"
import { Context, Effect } from "effect"
import { exponential } from "../../kernel/Draw.ts"
import type { Faults } from "../../kernel/Faults.ts"
import type { ServerCluster } from "../ServerCluster.ts"
import type { ServerNode } from "../ServerNode.ts"
import type { TierModel } from "../tier/TierModel.ts"
import { replicaAt, type TierWatch } from "../tier/TierWatch.ts"
import type { ArchiveWatch, Until } from "./ArchiveWatch.ts"

export const HARMS = ["flipped", "truncated", "lost"] as const
export type Harm = (typeof HARMS)[number]

/** With this, one pass of the scrub follows another. */
export const FAST_SCRUB: Record<string, string> = { "archive.scrub.bytes.per.second": "1000000000000000" }

export class Rot {
  /** Decides what happens to an object on its way to the store. */
  inTransit: (key: string) => Harm | undefined = () => undefined
  readonly #cluster: ServerCluster
  readonly #archive: ArchiveWatch
  readonly #tiers: TierWatch | undefined
  readonly #random: Prng
  /** By key, the ranges that were read before the object rotted. */
  readonly #reads = new Map<string, Array<readonly [number, number]>>()
  #putsBack = false

  constructor(cluster: ServerCluster, archive: ArchiveWatch, tiers: TierWatch | undefined) {
    const { store } = archive
    this.#cluster = cluster
    this.#archive = archive
    this.#tiers = tiers
    this.#random = cluster.kernel.stream("fault rot")
    cluster.excuses.push((_, message) => /^Objects are missing|has lost the only copy/.test(message))
    store.onRead = (key, from, end) => {
      if (!store.rotten.has(key)) this.#reads.set(key, [...(this.#reads.get(key) ?? []), [from, end]])
    }
    store.onStored = (key) => {
      const harm = this.inTransit(key)
      if (harm !== undefined) this.harm(key, harm)
    }
    this.#look()
  }

  /** `at` is the first damaged byte, and counts from the end if it is negative. */
  harm(key: string, harm: Harm, at?: number): void {
    const { objects, rotten } = this.#archive.store
    const bytes = objects.get(key)!
    // The header of a gzip member has no checksum.
    const position = at ?? (key.includes("/packs/") ? this.#random.below(bytes.length) : -6)
    const flipped = Buffer.from(bytes.with(position, bytes.at(position)! ^ 1))
    rotten.set(key, { flipped, truncated: bytes.subarray(0, position), lost: undefined }[harm])
    this.#cluster.kernel.cover(`rot.${harm}`)
    this.#cluster.kernel.trace(-1, () => `${key} is ${harm} at ${position}`)
  }

  /** Only one copy of a document ever rots. */
  start(faults: Faults): void {
    const random = this.#random
    const { objects, rotten } = this.#archive.store
    const spared = new Set<string>()
    const rotStored = (): void => {
      const isPack = random.chance(0.7)
      const keys = [...objects.keys()].filter((key) =>
        (isPack ? /\/packs\// : /\/(journal|checkpoints|pages)\//).test(key)
      )
      const key = random.pick(["", ...keys.slice(-12)])
      const other = key.includes("/spare/") ? key.replace("/spare/", "/") : key.replace("/", "/spare/")
      if (key === "" || rotten.has(key) || spared.has(key) || !(isPack || objects.has(other))) return
      spared.add(other)
      this.harm(key, random.pick(HARMS))
    }
    let uploads = 0
    this.inTransit = (key) => (uploads > 0 && key.includes("/packs/") && uploads-- ? random.pick(HARMS) : undefined)
    const next = (): void =>
      faults.later(exponential(random, this.#cluster.kernel.options.rotEveryMs), () => {
        if (random.chance(0.5)) uploads = 1
        else rotStored()
        next()
      })
    next()
  }

  /** From now on, nothing rots, and an operator puts back the packs that no disk can replace. */
  stop(): void {
    this.inTransit = () => undefined
    this.#putsBack = true
  }

  /** Returns why `archive sync` fails on that node, or "". */
  sync(until: Until, { process, services }: ServerNode): string {
    let result: string | undefined
    const sync = Effect.match(Context.get(services!, Archive)!.sync, {
      onSuccess: () => "",
      onFailure: ({ message }) => message
    })
    const noted = Effect.map(sync, (text) => {
      result = text
    })
    process!.call(() => this.#cluster.network.run(process!, noted))
    until(() => (result === undefined ? "a sync does not end" : undefined))
    return result!
  }

  /** Waits until the cluster has found and replaced all damage in its newest point, and knows that it has. */
  finish(until: Until): void {
    until(() => {
      const { timeline, logs } = this.#archive.newest ?? {}
      const extent = [...(logs?.values() ?? [])]
        .flatMap(({ extents }) => extents)
        .find((one) => this.#isRotten(timeline!, one))
      return extent && `${JSON.stringify(extent)} is not repaired`
    })
    this.#archive.catchUp(until)
    const failure = this.sync(until, this.#cluster.nodes.find(({ services }) => services !== undefined)!)
    until(() => failure || undefined)
    // The other checks expect the sweeper to delete every object, so it must be able to see them.
    const { rotten } = this.#archive.store
    for (const [key, bytes] of rotten) if (bytes === undefined) rotten.delete(key)
  }

  #isRotten(timeline: string, extent: Extent): boolean {
    const { sent, rotten } = this.#archive.store
    const [key, from, end] = [packKey(timeline, extent), extent.position, extent.position + extent.bytes]
    return rotten.has(key) && rotten.get(key)?.subarray(from, end).equals(sent.get(key)!.subarray(from, end)) !== true
  }

  #look(): void {
    const { kernel } = this.#cluster
    if (this.#archive.store.rotten.size > 0) for (const log of this.#tiers?.logs.values() ?? []) this.#check(log)
    kernel.after(kernel.options.archiveLagMs / 8, "rot watch", () => this.#look())
  }

  #check(log: TierModel): void {
    const { tier, written } = log
    const starts = this.#cluster.nodes.flatMap((node) => replicaAt(node, written)?.localStartOffset ?? [])
    if (tier === undefined || tier.endOffset === tier.startOffset || starts.length === 0) return
    const { head } = JSON.parse(this.#tiers!.image!.variables.get(`archive/${tier.timeline}`)!) as { head: string }
    const entry = this.#archive.entries.get(`${tier.timeline}/checkpoints/${head}`)!
    for (const extent of entry.logs.get(`${written.topicId}/${written.partition}`)!.extents) {
      const { baseOffset, endOffset, position, bytes } = extent
      const isOnlyCopy = Math.max(baseOffset, tier.startOffset) < Math.min(endOffset, tier.endOffset, ...starts)
      if (!isOnlyCopy || !this.#isRotten(tier.timeline, extent)) continue
      const key = packKey(tier.timeline, extent)
      if (!this.#reads.get(key)?.some(([from, end]) => from <= position && position + bytes <= end))
        throw log.broken(
          "tier-last-copy",
          `has [${baseOffset}, ${endOffset}) only in ${key}, which was never read intact`
        )
      if (this.#putsBack) this.#archive.store.rotten.delete(key)
    }
  }
}
