/**
 * The token buckets of one kind of quota. The quotas in the cluster metadata determine which clients share a bucket and
 * what its limit is.
 *
 * A client's bucket is cached until quotas change. Past usage is kept when a limit changes.
 *
 * There are at most `METERS_MAX` buckets. At that limit, full buckets (those of idle clients) are evicted first, and
 * then the oldest.
 */

import { type QuotaClient, type QuotaKey, quotaOf } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { TokenBucket } from "@chronik-effect/core/quota/TokenBucket.ts"
import { canonicalHost } from "@chronik-effect/core/security/HostAddress.ts"
import { NODE, type Principal } from "@chronik-effect/core/security/Principal.ts"
import { HashMap } from "effect"

const METERS_MAX = 10_000
const METERS_KEPT = 8_000

export interface Meter {
  readonly bucket: TokenBucket
  burst: number
}

export class Meters {
  /** Undefined after a change, so that thousands of changes in one request cost one scan of the quotas. */
  #active: boolean | undefined
  /** The names of the quotas for addresses, by name and by canonical address. */
  readonly #addresses = new Map<string, string>()
  readonly #key: QuotaKey
  readonly #seconds: number
  /** The number of tokens per unit of the quota. */
  readonly #unit: number
  readonly #image: () => MetadataImage
  readonly #nowMs: () => number
  readonly #byBucket = new Map<string, Meter>()
  /** A cache of each client's bucket. The value is undefined if the client has no quota. */
  readonly #byClient = new Map<string, Meter | undefined>()

  constructor(key: QuotaKey, seconds: number, unit: number, image: () => MetadataImage, nowMs: () => number) {
    this.#key = key
    this.#seconds = seconds
    this.#unit = unit
    this.#image = image
    this.#nowMs = nowMs
  }

  /** Clears the cache after quotas have changed. The buckets keep their usage. */
  invalidate(): void {
    this.#active = undefined
    this.#byClient.clear()
  }

  /** Whether any entity has this kind of quota. */
  get active(): boolean {
    return this.#active ?? this.#scan()
  }

  #scan(): boolean {
    this.#active = false
    this.#addresses.clear()
    for (const { entity, values } of HashMap.values(this.#image().clientQuotas)) {
      if (!values.has(this.#key)) continue
      this.#active = true
      const [type, name] = entity[0]!
      if (type !== "ip" || name === null) continue
      this.#addresses.set(name, name)
      this.#addresses.getOrInsert(canonicalHost(name), name)
    }
    if (!this.#active) this.#byBucket.clear()
    return this.#active
  }

  of({ type, name: user }: Principal, clientId: string): Meter | undefined {
    if (type === NODE) return undefined
    const client = `${user}\n${clientId}`
    return this.#byClient.has(client)
      ? this.#byClient.get(client)
      : this.#remember(client, this.#resolve({ user, clientId, ip: "" }))
  }

  /** Returns the meter that all connections from an address share. */
  ofAddress(ip: string): Meter | undefined {
    if (!this.active || this.#byClient.has(ip)) return this.#byClient.get(ip)
    const name = this.#addresses.get(ip) ?? this.#addresses.get(canonicalHost(ip)) ?? ip
    return this.#remember(ip, this.#resolve({ user: "", clientId: "", ip: name }))
  }

  #remember(client: string, meter: Meter | undefined): Meter | undefined {
    if (this.#byClient.size >= METERS_MAX) this.#byClient.clear()
    this.#byClient.set(client, meter)
    return meter
  }

  #resolve(client: QuotaClient): Meter | undefined {
    const quota = quotaOf(this.#image(), client, this.#key)
    if (quota === undefined) return undefined
    const perSecond = quota.value * this.#unit
    const burst = perSecond * this.#seconds
    const known = this.#byBucket.get(quota.bucket)
    if (known !== undefined) {
      known.bucket.limit(perSecond, burst, this.#nowMs())
      known.burst = burst
      return known
    }
    if (this.#byBucket.size >= METERS_MAX) this.#evict()
    const meter = { bucket: new TokenBucket(perSecond, burst, this.#nowMs()), burst }
    this.#byBucket.set(quota.bucket, meter)
    return meter
  }

  #evict(): void {
    const now = this.#nowMs()
    for (const [bucket, meter] of this.#byBucket) if (meter.bucket.isFull(now)) this.#byBucket.delete(bucket)
    // Evict many buckets at once. Scanning all of them for each new client would take quadratic time.
    for (const bucket of this.#byBucket.keys()) {
      if (this.#byBucket.size <= METERS_KEPT) break
      this.#byBucket.delete(bucket)
    }
    this.#byClient.clear()
  }
}
