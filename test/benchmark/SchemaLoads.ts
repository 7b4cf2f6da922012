/** Realistic schemas in all three formats, a quick way to store many of them, and a keep-alive client of the registry. */

import { Agent, request } from "node:http"
import { text } from "node:stream/consumers"
import { produceLane } from "@chronik-effect/client/produce/Produce.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { SCHEMAS_TOPIC } from "@chronik-effect/core/model/TopicRoles.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { encodeRecords, type Version } from "@chronik-effect/schemas/registry/Records.ts"
import { Effect } from "effect"
import { ask } from "../durability/cluster/Cluster.ts"
import { atLeader } from "../support/OnePartition.ts"

const VERSIONS_PER_SUBJECT = 5
const WORDS = "order customer amount currency status created updated address region device price account".split(" ")

/** Returns the version with this id. A subject starts with 8 to 20 fields, and each version adds one. */
export function versionWithId(id: number): Version {
  const [n, version] = [Math.ceil(id / VERSIONS_PER_SUBJECT), ((id - 1) % VERSIONS_PER_SUBJECT) + 1]
  const random = new Prng(n)
  const schemaType = random.pick(["AVRO", "AVRO", "AVRO", "PROTOBUF", "JSON"] as const)
  const [namespace, name] = [`com.example.${random.pick(WORDS)}`, `Event${n}`]
  const names = Array.from({ length: random.between(7, 19) + version }, (_, i) => `${random.pick(WORDS)}_${i}`)
  const docOf = (field: string): string => `The ${field} of the event.`
  const print = {
    AVRO: () => {
      const fields = names.map((name) => ({ name, type: ["null", "string"], doc: docOf(name), default: null }))
      return JSON.stringify({ type: "record", name, namespace, fields })
    },
    PROTOBUF: () => {
      const fields = names.map((field, i) => `  string ${field} = ${i + 1};\n`).join("")
      return `syntax = "proto3";\npackage ${namespace};\n\nmessage ${name} {\n${fields}}\n`
    },
    JSON: () => {
      const properties = Object.fromEntries(names.map((one) => [one, { type: "string", description: docOf(one) }]))
      return JSON.stringify({ title: name, type: "object", properties, additionalProperties: false })
    }
  }
  const unset = { guid: undefined, references: [], metadata: undefined, ruleSet: undefined, deleted: false }
  return { subject: `${namespace}.events-${n}-value`, version, id, schemaType, schema: print[schemaType](), ...unset }
}

/** Writes versions to the existing topic `_schemas`. Each gets its own batch, as it does in a registration. */
export const storeVersions = (bootstrap: string, versions: ReadonlyArray<Version>): Promise<void> =>
  ask(bootstrap, (client) =>
    atLeader(client, SCHEMAS_TOPIC, 0, (connection) =>
      Effect.gen(function* () {
        const { topicId } = yield* client.topic(SCHEMAS_TOPIC)
        const lane = yield* produceLane(connection, { topic: SCHEMAS_TOPIC, topicId, partition: 0 }, -1, 30_000)
        const store = (stored: Version) => {
          const { subject, version } = stored
          const { key, value } = encodeRecords([{ type: "SCHEMA", subject, version, value: stored }], new Map())[0]!
          return lane.produce(
            buildBatch([{ timestamp: Date.now(), key: Buffer.from(key), value: Buffer.from(value!) }])
          )
        }
        yield* Effect.forEach(versions, store, { concurrency: 1_000, discard: true })
      })
    )
  )

const agent = new Agent({ keepAlive: true })

/** Sends a GET, or a POST if there is a body. `fetch` would add more latency than the registry has. */
export const call = (url: string, body?: object): Promise<{ readonly status: number; readonly text: string }> =>
  new Promise((resolve, reject) => {
    const options = { agent, method: body ? "POST" : "GET", headers: { "content-type": "application/json" } }
    request(url, options, (response) =>
      text(response).then((text) => resolve({ status: response.statusCode!, text }), reject)
    )
      .on("error", reject)
      .end(JSON.stringify(body))
  })
