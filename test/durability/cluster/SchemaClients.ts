/** Clients of a cluster's schema registry. They remember what was acknowledged, and check each response against it. */
import { deepStrictEqual } from "node:assert"
import { setTimeout as pause } from "node:timers/promises"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Contact, Login } from "../../support/cluster/Contact.ts"
import { readPartition } from "../../support/readPartition.ts"
import { withinMs } from "../../support/Until.ts"
import type { Forget } from "./Receipts.ts"

const CLIENTS_PER_NODE = 3
const PAGE = 10_000
/** How long the cluster may take to serve a request, faults included. */
const SERVED_MS_MAX = 90_000

interface Version {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly schema: string
}

/** Any two of these schemas are compatible. The registry prints them unchanged. */
const schemaOf = (n: number): string =>
  JSON.stringify({ type: "record", name: "Order", fields: [{ name: `f${n}`, type: "long", default: 0 }] })

/** Adds an entry to a map, or checks that the map has the same one. */
const remember = <Key, Value>(map: Map<Key, Value>, key: Key, value: Value, what: string): void => {
  if (map.has(key) && map.get(key) !== value) throw new Error(`${what} ${key} is both ${map.get(key)} and ${value}`)
  map.set(key, value)
}

export class SchemaClients {
  readonly counts = { acknowledged: 0, repeated: 0, deleted: 0, readOnAnotherNode: 0, retried: 0 }
  /** The longest pause between two registrations of a client. */
  paceMsMax = 1
  /** The number of subjects in which new schemas are registered. */
  subjects = 200
  readonly #headers: Readonly<Record<string, string>>
  readonly #urls: ReadonlyArray<string>
  readonly #random: Prng
  /** Includes the ids of deleted schemas. */
  readonly #schemaById = new Map<number, string>()
  readonly #numbersBySchema = new Map<string, string>()
  readonly #versions = new Map<string, Version>()
  readonly #deletedSubjects = new Set<string>()
  #proposed = 0
  /** The first schema since the last audit. Its number is in the names of the current subjects. */
  #first = 0

  /** With a login, the process must trust its CA by default. */
  constructor(urls: ReadonlyArray<string>, random: Prng, login?: Login) {
    const authorization = login && { authorization: `Basic ${btoa(`${login.user}:${login.password}`)}` }
    this.#headers = { "content-type": "application/json", ...authorization }
    this.#urls = urls
    this.#random = random
  }

  /** Registers schemas through all nodes until `stopped`. Rejects at the first violation. */
  async run(stopped: AbortSignal): Promise<void> {
    const { promise: violated, reject } = Promise.withResolvers<never>()
    const reads: Array<Promise<void>> = []
    const unlessStopped = (error: Error): void => void (stopped.aborted || reject(error))
    const client = async (node: number): Promise<void> => {
      while (!stopped.aborted) {
        await pause(this.#random.below(this.paceMsMax), undefined, { signal: stopped }).catch(unlessStopped)
        if (this.#random.chance(0.05)) await this.registerAndDelete(node)
        // The client does not wait for the read, so that a paused node finds many reads when it resumes.
        else reads.push(this.#readElsewhere(node, await this.#registerOne(node)).catch(reject))
      }
    }
    const nodes = this.#urls.flatMap((_, node) => Array<number>(CLIENTS_PER_NODE).fill(node))
    await Promise.race([violated, Promise.all(nodes.map(client)).then(() => Promise.all(reads))])
  }

  /** Registers a new schema and deletes it permanently. Returns its id. */
  async registerAndDelete(node: number): Promise<number> {
    const subject = `deleted-${++this.#proposed}`
    const { id } = await this.#register(node, subject, schemaOf(this.#proposed))
    await this.#delete(node, subject)
    this.#deletedSubjects.add(subject)
    this.counts.deleted++
    return id
  }

  /** Repeats a request while the node is unavailable. Any other error is a violation, except a 404 for a deletion. */
  async request<A>(node: number, method: string, path: string, body?: object): Promise<A> {
    const endMs = performance.now() + SERVED_MS_MAX
    const what = `${method} /${path} on node ${node + 1}`
    const options = { method, headers: this.#headers, body: JSON.stringify(body) }
    for (let previous = "none"; ; this.counts.retried++) {
      const attempt = fetch(`${this.#urls[node]}/${path}`, options)
        .then(async (response) => ({ status: response.status, text: await response.text() }))
        .catch((error: unknown) => ({ status: 503, text: String((error as Error).cause ?? error) }))
      // A request that hangs is not aborted, so that the report of the nodes shows what it waits for.
      const leftMs = Math.max(1, Math.ceil(endMs - performance.now()))
      const { status, text } = await withinMs(attempt, leftMs, `${what} (previous response: ${previous}): its last try`)
      if (status === 200 || (status === 404 && method === "DELETE")) return JSON.parse(text)
      const isFinal = status < 500 || performance.now() > endMs || text.includes("Internal error")
      if (isFinal) throw new Error(`${what}: ${status} ${text}; previous response: ${previous}`)
      previous = `${status} ${text}`
      await pause(100)
    }
  }

  /** Checks that each node has each acknowledged version and no deleted one. No client may be running. */
  async verifyNodes(): Promise<void> {
    for (const node of this.#urls.keys()) {
      const found = new Map<string, Version>()
      for (let offset = 0; offset === found.size; offset += PAGE) {
        const path = `schemas?deleted=true&offset=${offset}&limit=${PAGE}`
        for (const { subject, version, id, schema } of await this.request<Array<Version>>(node, "GET", path)) {
          if (this.#deletedSubjects.has(subject)) throw new Error(`node ${node + 1} has the deleted subject ${subject}`)
          found.set(`${subject}/${version}`, { subject, version, id, schema })
        }
      }
      for (const [key, version] of this.#versions) deepStrictEqual(found.get(key), version)
      // Clients retry until they have a response, so the node can have nothing else.
      if (found.size > this.#versions.size) throw new Error(`node ${node + 1} has a version that no client knows`)
    }
  }

  /**
   * Checks the nodes, and moves on to new subjects. Forgetting deletes the earlier ones, so that the registry stays
   * small. No client may be running.
   */
  async audit(): Promise<Forget> {
    await this.verifyNodes()
    this.#first = ++this.#proposed
    const ids = [...this.#schemaById.keys()]
    const schemas = [...this.#numbersBySchema.keys()]
    const versions = [...this.#versions.keys()]
    const deleted = [...this.#deletedSubjects]
    return async () => {
      const subjects = new Set(versions.flatMap((key) => this.#versions.get(key)?.subject ?? []))
      for (const subject of subjects) await this.#delete(this.#random.below(this.#urls.length), subject)
      for (const id of ids) this.#schemaById.delete(id)
      for (const schema of schemas) this.#numbersBySchema.delete(schema)
      for (const key of versions) this.#versions.delete(key)
      for (const subject of deleted) this.#deletedSubjects.delete(subject)
    }
  }

  /** Checks that no id in `_schemas` has ever had another schema. Returns the ids that are in the topic now. */
  async verifyTopic(contact: Contact): Promise<ReadonlySet<number>> {
    const ids = new Set<number>()
    for (const value of Object.values(await readPartition(contact, "_schemas", 0))) {
      const { id, schema }: Partial<Version> = JSON.parse(value || "{}")
      if (id === undefined || schema === undefined) continue
      remember(this.#schemaById, id, schema, "in _schemas, the id")
      ids.add(id)
    }
    return ids
  }

  /** A repeated schema is a recent one, whose first registration may still be in progress, or any earlier one. */
  async #registerOne(node: number): Promise<Version> {
    const random = this.#random
    const earlier = random.chance(0.5)
      ? Math.max(this.#first, this.#proposed - random.below(5))
      : this.#first + random.below(this.#proposed - this.#first + 1)
    const n = random.chance(0.3) ? earlier : ++this.#proposed
    const subject = `orders-${this.#first}-${random.chance(0.9) ? n % this.subjects : random.below(this.subjects)}`
    const version = await this.#register(node, subject, schemaOf(n))
    const key = `${subject}/${version.version}`
    if (this.#versions.has(key)) this.counts.repeated++
    deepStrictEqual(version, this.#versions.get(key) ?? version)
    this.#versions.set(key, version)
    return version
  }

  async #delete(node: number, subject: string): Promise<void> {
    // If the first attempt has taken effect without a response, the second finds nothing to delete.
    for (const query of ["", "?permanent=true"]) await this.request(node, "DELETE", `subjects/${subject}${query}`)
  }

  async #register(node: number, subject: string, schema: string): Promise<Version> {
    const { id, version } = await this.request<Version>(node, "POST", `subjects/${subject}/versions`, { schema })
    remember(this.#schemaById, id, schema, "the id")
    remember(this.#numbersBySchema, `${schema} of ${subject}`, `id ${id}, version ${version}`, "the schema")
    this.counts.acknowledged++
    return { subject, version, id, schema }
  }

  async #readElsewhere(writer: number, { subject, version, id, schema }: Version): Promise<void> {
    const node = (writer + this.#random.between(1, this.#urls.length - 1)) % this.#urls.length
    const path = this.#random.chance(0.5) ? `schemas/ids/${id}` : `subjects/${subject}/versions/${version}`
    const found = await this.request<Version>(node, "GET", path)
    if (found.schema !== schema) throw new Error(`/${path} is ${found.schema} on node ${node + 1}, not ${schema}`)
    this.counts.readOnAnotherNode++
  }
}
