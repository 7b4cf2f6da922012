/**
 * Runs the requests of one seed. Each request goes to both brokers and the responses are compared. The script continues
 * from Kafka's response.
 *
 * Requests are written with Kafka's ids and translated for chronik-effect. Both sides get a request at the same time,
 * and the next one is sent when both have responded, unless the script keeps several requests in flight on purpose
 * (`begin`).
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { compare, type Difference, type Sides, type Value } from "./Compare.ts"
import type { Findings } from "./Findings.ts"
import { IdMapping } from "./IdMapping.ts"
import { pruned } from "./SampleRequests.ts"
import { translated } from "./Translate.ts"
import type { Response, Side } from "./Wire.ts"

const MAIN = "main"
const SETTLE_MS_MAX = 120_000

export interface AskOptions {
  /** A fixed version, instead of a random version that both brokers support. */
  readonly version?: number
  /** Inclusive bounds for the choice of a version. */
  readonly from?: number
  readonly to?: number
  /** The name of the connection. */
  readonly on?: string
  readonly clientId?: string | null
}

export interface CompareOptions<Res> extends AskOptions {
  /** Reduces each response to the part that is compared. */
  readonly narrow?: (response: Res) => Res
}

export interface Asked<Res> {
  /** Kafka's response, or undefined if it closed the connection. */
  readonly response: Res | undefined
  readonly version: number
  /** Whether chronik-effect's response was the same, without even a known difference. */
  readonly same: boolean
  readonly differences: ReadonlyArray<Difference>
}

export interface Offered {
  readonly min: number
  readonly max: number
}

export class Run {
  readonly seed: number
  readonly random: Prng
  readonly kafka: Side
  readonly ours: Side
  readonly findings: Findings
  readonly symbols = new IdMapping()
  /** A start time that both sides share. Record timestamps are relative to it. */
  readonly startedMs = Date.now()
  /** The versions that both brokers support, by API key. */
  readonly offered = new Map<number, Offered>()
  step = 0
  #correlationId = 0

  constructor(seed: number, random: Prng, kafka: Side, ours: Side, findings: Findings) {
    this.seed = seed
    this.random = random
    this.kafka = kafka
    this.ours = ours
    this.findings = findings
  }

  get sides(): Sides {
    return {
      symbols: this.symbols,
      kafkaPorts: this.kafka.advertisedPorts,
      oursPorts: this.ours.advertisedPorts,
      kafkaHost: this.kafka.host,
      oursHost: this.ours.host,
      // Both brokers' clocks are close to this host's. The timestamps that the script generates are far from it.
      startedMs: this.startedMs - 60_000
    }
  }

  /** Whether this seed uses transactions v2 (KIP-890). Even seeds run with transaction.version 1. */
  get usesTransactionsV2(): boolean {
    return this.seed % 2 === 1
  }

  serves(api: Api): boolean {
    return this.offered.has(api.key)
  }

  /** Finds the APIs and versions that both brokers support. Throws if a broker does not respond. */
  async negotiateVersions(): Promise<void> {
    const value = { clientSoftwareName: "oracle", clientSoftwareVersion: "1" }
    const [kafka, ours] = await Promise.all(
      [this.kafka, this.ours].map((side) => this.askSide(side, ApiVersionsApi, 3, value, MAIN))
    )
    if (kafka === undefined || ours === undefined) throw new Error("a broker closed the connection on ApiVersions")
    const mine = new Map(ours.apiKeys.map((each) => [each.apiKey, each]))
    for (const theirs of kafka.apiKeys) {
      const api = apis.get(theirs.apiKey)
      const other = mine.get(theirs.apiKey)
      if (api === undefined || other === undefined) continue
      const min = Math.max(theirs.minVersion, other.minVersion, api.request.versions.first)
      this.offered.set(api.key, { min, max: Math.min(theirs.maxVersion, other.maxVersion) })
    }
  }

  versionOf(api: Api, options: AskOptions = {}): number {
    if (options.version !== undefined) return options.version
    const offered = this.offered.get(api.key)
    if (offered === undefined)
      throw new Error(`${api.name} is not supported by both brokers, so the script must not call it`)
    const first = Math.max(offered.min, options.from ?? 0)
    return this.random.between(first, Math.max(first, Math.min(offered.max, options.to ?? offered.max)))
  }

  async ask<Req, Res>(
    api: Api<Req, Res>,
    value: Partially<Req>,
    options: CompareOptions<Res> = {}
  ): Promise<Asked<Res>> {
    return (await this.begin(api, value, options)).finish()
  }

  /** Sends a request. `finish` waits for the responses and compares them. */
  async begin<Req, Res>(
    api: Api<Req, Res>,
    value: Partially<Req>,
    options: CompareOptions<Res> = {}
  ): Promise<{ readonly finish: () => Promise<Asked<Res>> }> {
    const version = this.versionOf(api, options)
    const request = pruned(api.request, version, value as Value)
    const step = ++this.step
    const correlationId = ++this.#correlationId
    const on = options.on ?? MAIN
    const frames = this.frames(api, version, correlationId, request, options.clientId)
    this.findings.asked(this.seed, step, api, version, request)
    const wires = await Promise.all([this.kafka.wire(on), this.ours.wire(on)])
    const responses = Promise.all(wires.map((wire, at) => wire.ask(frames[at]!)))
    const finish = async (): Promise<Asked<Res>> => {
      const [kafka, ours] = await responses
      const judged = this.judge(api, version, step, correlationId, request, kafka!, ours!, options.narrow)
      return { ...judged, version }
    }
    return { finish }
  }

  /** Sends arbitrary bytes on a new connection. Both brokers must respond, or both must close the connection. */
  async askRaw(api: Api, version: number, frame: Uint8Array, what: string): Promise<void> {
    const step = ++this.step
    const on = `raw ${step}`
    this.findings.asked(this.seed, step, api, version, { what, frame }, false)
    const wires = await Promise.all([this.kafka.wire(on), this.ours.wire(on)])
    const [kafka, ours] = await Promise.all(wires.map((wire) => wire.ask(frame)))
    await Promise.all([this.kafka.drop(on), this.ours.drop(on)])
    const differences = connectionDifference(kafka!, ours!)
    this.findings.compared(this.seed, step, api, version, { what, frame }, differences)
  }

  /** Sends a request that gets no response. */
  async sendWithoutResponse<Req>(
    api: Api<Req, unknown>,
    value: Partially<Req>,
    options: AskOptions = {}
  ): Promise<void> {
    const version = this.versionOf(api, options)
    const request = pruned(api.request, version, value as Value)
    this.findings.asked(this.seed, ++this.step, api, version, request)
    const on = options.on ?? MAIN
    const frames = this.frames(api, version, ++this.#correlationId, request, options.clientId)
    const wires = await Promise.all([this.kafka.wire(on), this.ours.wire(on)])
    for (const [at, wire] of wires.entries()) wire.send(frames[at]!)
  }

  /**
   * Polls each side until its response satisfies `wanted`, because brokers apply some changes after they have
   * responded.
   */
  async waitUntil<Req, Res>(
    what: string,
    api: Api<Req, Res>,
    value: Partially<Req> | ((side: Side) => Partially<Req>),
    wanted: (response: Res, side: Side) => boolean,
    version: number = this.offered.get(api.key)!.max,
    on = "settle"
  ): Promise<boolean> {
    const deadline = performance.now() + SETTLE_MS_MAX
    const until = async (side: Side): Promise<boolean> => {
      while (performance.now() < deadline) {
        const asked = typeof value === "function" ? value(side) : value
        const response = await this.askSide(side, api, version, asked, on)
        if (response !== undefined && wanted(response, side)) return true
      }
      this.findings.timedOut(this.seed, this.step, api, version, side.name, what)
      return false
    }
    const settled = await Promise.all([until(this.kafka), until(this.ours)])
    return settled.every((each) => each)
  }

  /** Sends a request to one side, without a comparison. The response has that side's own ids. */
  async askSide<Req, Res>(
    side: Side,
    api: Api<Req, Res>,
    version: number,
    value: Partially<Req>,
    on: string
  ): Promise<Res | undefined> {
    const wire = await side.wire(on)
    const request = pruned(api.request, version, value as Value)
    const given = side === this.kafka ? request : translated(this.symbols, api.name, api.request, version, request)
    const parts = encodeRequestFrame(api, version, ++this.#correlationId, "oracle", given as Partially<Req>)
    const response = await wire.ask(Buffer.concat(parts))
    return typeof response === "string" ? undefined : decodeResponse(api, version, response, 0, response.length).value
  }

  private frames(api: Api, version: number, correlationId: number, request: Value, clientId?: string | null) {
    const client = clientId === undefined ? "oracle" : clientId
    const frame = (value: Value) => Buffer.concat(encodeRequestFrame(api, version, correlationId, client, value))
    return [frame(request), frame(translated(this.symbols, api.name, api.request, version, request))]
  }

  private judge<Res>(
    api: Api<unknown, Res>,
    version: number,
    step: number,
    correlationId: number,
    request: Value,
    kafka: Response,
    ours: Response,
    narrow: (response: Res) => Res = (response) => response
  ): Omit<Asked<Res>, "version"> {
    const read = (response: Response) =>
      typeof response === "string" ? undefined : decodeResponse(api, version, response, 0, response.length)
    const theirs = read(kafka)
    const mine = read(ours)
    if (theirs !== undefined) {
      this.findings.roundTrips.check(api, version, theirs.correlationId, kafka as Uint8Array, theirs.value as Value)
    }
    let differences = connectionDifference(kafka, ours)
    if (theirs !== undefined && mine !== undefined) {
      if (theirs.correlationId !== correlationId || mine.correlationId !== correlationId) {
        throw new Error(
          `seed ${this.seed} step ${step}: unexpected correlation ids ${theirs.correlationId}, ` +
            `${mine.correlationId}`
        )
      }
      differences = compare(this.sides, api.name, api.response, version, narrow(theirs.value), narrow(mine.value))
    }
    const same = this.findings.compared(this.seed, step, api, version, request, differences)
    return { response: theirs?.value, same: same && differences.length === 0, differences }
  }
}

const connectionDifference = (kafka: Response, ours: Response): ReadonlyArray<Difference> => {
  const [theirs, mine] = [kafka, ours].map((response) => (typeof response === "string" ? response : "answered"))
  const place = "(connection)"
  return theirs === mine ? [] : [{ path: place, place, kafka: theirs, ours: mine, kafkaAround: [] }]
}
