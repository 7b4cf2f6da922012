/** The registry's routes on top of a log in an array. */

import { createHash } from "node:crypto"
import { SCHEMA_TYPES } from "../../src/model/SchemaFormat.ts"
import type { Permissions } from "../../src/registry/Call.ts"
import { decodeLazily } from "../../src/registry/LazyVersion.ts"
import { type EncodedRecord, encodeRecords } from "../../src/registry/Records.ts"
import { Code, fail, RegistryError } from "../../src/registry/RegistryError.ts"
import { type Md5, RegistryState } from "../../src/registry/RegistryState.ts"
import { planOf } from "../../src/registry/Router.ts"
import { loadFormat } from "../../src/rules/Formats.ts"

const md5: Md5 = (parts) => parts.reduce((hash, part) => hash.update(part), createHash("md5")).digest("hex")
const formats = new Map(await Promise.all(SCHEMA_TYPES.map(async (type) => [type, await loadFormat(type)] as const)))

export class MemoryRegistry {
  readonly log: Array<EncodedRecord> = []
  readonly state = new RegistryState(md5)
  /** The subjects on which the client has no permission. `ACTION SUBJECT` denies one action. */
  readonly denied = new Set<string | null>()
  readonly #permissions: Permissions = {
    allows: (action, subject) => !this.denied.has(subject) && !this.denied.has(`${action} ${subject}`),
    demand: (action, subject, message) => {
      if (this.denied.has(subject) || this.denied.has(`${action} ${subject}`))
        fail(Code.FORBIDDEN, message ?? `may not ${action} ${subject}`)
    }
  }

  append(stored: EncodedRecord, isDeletedLater = false): void {
    this.log.push(stored)
    const record = decodeLazily(stored.key, stored.value === null ? null : Buffer.from(stored.value))
    if (record !== undefined) this.state.replay(record, stored.key, isDeletedLater)
  }

  /** Returns the parsed body of the response, or its error code. */
  call(request: string, body?: unknown) {
    const response = JSON.parse(this.text(request, body))
    return response.error_code ?? response
  }

  text(request: string, body?: unknown): string {
    const [method = "", url = ""] = request.split(" ")
    try {
      const task = planOf({ method, url, body: JSON.stringify(body) }, this.#permissions, { clusterId: "memory" }).run(
        this.state
      )
      let step = task.next()
      while (step.done !== true) step = task.next(formats.get(step.value.type)!(step.value))
      for (const record of encodeRecords(step.value.records, this.state.keyAliases)) this.append(record)
      return step.value.body
    } catch (error) {
      if (error instanceof RegistryError) return error.response.body
      throw error
    }
  }

  /** Returns the schema's id, or the error code. */
  register(subject: string, schema: string, more: object = {}): number {
    const response = this.call(`POST /subjects/${subject}/versions`, { schema, ...more })
    return response.id ?? response
  }

  /** Returns a registry that has loaded the log as a node does, and the most bytes that it held meanwhile. */
  reloaded(): readonly [MemoryRegistry, number] {
    const copy = new MemoryRegistry()
    let peak = 0
    for (const [at, stored] of this.log.entries()) {
      const isDeleted = this.log.slice(at + 1).some(({ key, value }) => key === stored.key && value === null)
      copy.append(stored, stored.value !== null && isDeleted)
      peak = Math.max(peak, copy.bytes)
    }
    return [copy, peak]
  }

  get bytes(): number {
    this.state.indexSome()
    return Object.values(this.state.measure()).reduce((sum, bytes) => sum + bytes, 0)
  }

  /** Returns a registry that has replayed only what compaction keeps. */
  compacted(): MemoryRegistry {
    const copy = new MemoryRegistry()
    const last = new Map(this.log.map((stored) => [stored.key, stored]))
    for (const stored of this.log) if (stored.value !== null && last.get(stored.key) === stored) copy.append(stored)
    return copy
  }
}

/** Returns an Avro record. A field whose name ends in `?` has a default. */
export const avro = (...fields: ReadonlyArray<string>): string =>
  JSON.stringify({
    type: "record",
    name: "Order",
    fields: fields.map((name) => ({
      name: name.replace("?", ""),
      type: "int",
      ...(name.endsWith("?") && { default: 0 })
    }))
  })
