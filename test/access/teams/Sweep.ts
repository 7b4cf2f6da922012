/** Asks for a team's data in every way. The calls and routes come from the product's own tables, so new ones are included. */
import { AdminRpcs, AdminViews } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { ROUTES } from "@chronik-effect/schemas/registry/Router.ts"
import { SchemaAST } from "effect"
import { expect } from "vitest"
import { schemaOf } from "./Recipes.ts"
import type { User } from "./User.ts"

/** The values to try for each field of a request. */
export type Samples = Readonly<Record<string, ReadonlyArray<unknown>>>

/** The other optional fields only narrow a result. */
const OPTIONAL_FIELDS = new Set(["lag", "latest", "follow", "last", "all", "set", "decode"])
/** These streams never end. They have the content of `Traces` and `ClusterTraces`. */
const ENDLESS = /^Follow/

/** Returns the names of everything that `owner` has stored, and of the cluster's own topics. */
export async function samplesOf(owner: User, admin: User): Promise<Samples> {
  const { name, privateName } = owner
  const isTarget = (one: string): boolean => one !== privateName && (one.includes(`${name}.`) || one.startsWith("_"))
  const subject = `${name}.people-value`
  const { id, guid } = JSON.parse((await admin.registry(`GET /subjects/${subject}/versions/1`)).text)
  const acl = { principal: "User:*", operation: "read", resourceType: "topic", resourceName: `${name}.orders` }
  const single = {
    ...acl,
    ...{ subject, id, guid, version: 1, schema: JSON.stringify(schemaOf("Person", "other")), compatibility: "NONE" },
    ...{ kind: "topic", name: `${name}.orders`, set: {}, transactionalId: `${name}.checkout` },
    ...{ partition: 0, offset: 0, ranges: [{ partition: 0, startOffset: 0, endOffset: 1 }], records: [{ value: "1" }] },
    ...{ partitions: 20, replicas: [1], replicationFactor: 1, to: "latest", node: 3, writes: [], action: "restart" },
    ...{ user: name, password: "another", owner: `User:${name}`, acls: [acl], entity: { user: name } },
    ...{ feature: "share.version", level: 1, lag: true, latest: true, follow: false, last: 1_000, all: true },
    decode: true,
    traceId: "4bf92f3577b34da6a3ce929d0e0e4736",
    ...(await owner.result<{ tokenId: string }>("CreateDelegationToken", { owner: `User:${name}` }))
  }
  return {
    ...Object.fromEntries(Object.entries(single).map(([field, value]) => [field, [value]])),
    topic: (await admin.topics()).filter(isTarget),
    group: (await admin.groups()).filter(isTarget)
  }
}

/** Returns enough payloads to use each sample once. */
function payloadsOf(type: SchemaAST.AST, samples: Samples): ReadonlyArray<object> {
  if (SchemaAST.isUnion(type)) return type.types.flatMap((member) => payloadsOf(member, samples))
  if (!SchemaAST.isObjects(type)) return [{}]
  const fields = type.propertySignatures
    .filter((field) => !SchemaAST.isOptional(field.type) || OPTIONAL_FIELDS.has(String(field.name)))
    .map((field) => {
      const values = SchemaAST.isLiteral(field.type) ? [field.type.literal] : samples[String(field.name)]
      if (values === undefined) throw new Error(`Add a sample for the field ${String(field.name)} to samplesOf.`)
      return { name: field.name, values }
    })
  return Array.from({ length: Math.max(1, ...fields.map(({ values }) => values.length)) }, (_, i) =>
    Object.fromEntries(fields.map(({ name, values }) => [name, values[i % values.length]]))
  )
}

/** Makes every read-only admin call on every node, and reads the metrics and the registry. */
export async function readEverything(user: User, samples: Samples): Promise<void> {
  for (const [node, { admin }] of user.nodes.entries()) {
    for (const [tag, { payloadSchema }] of AdminViews.requests) {
      for (const payload of ENDLESS.test(tag) ? [] : payloadsOf(payloadSchema.ast, samples)) {
        const { status, text } = await user.call(tag, payload, node)
        // A consumer group has no jobs. Any other invalid request would make the search miss something.
        if (text.includes('"_tag":"unsupported"')) continue
        expect.soft([200, 403, 404], `${tag} ${JSON.stringify(payload)}: ${text}`).toContain(status)
      }
    }
    for (const path of ["metrics", "ready", "caught-up", "health"]) await user.request(admin, `GET /${path}`)
  }
  for (const topic of await user.topics()) await user.call("Records", { topic })
  for (const route of routesOf(samples)) if (route.startsWith("GET")) await user.registry(`${route}?deleted=true`)
  for (const command of ["doctor --json", "cluster status --json", "config describe group"]) await user.attempt(command)
}

function routesOf(samples: Samples): ReadonlyArray<string> {
  const fields: Readonly<Record<string, string>> = { ids: "id", guids: "guid", versions: "version" }
  return ROUTES.map(({ method, pattern }) => {
    const parts = pattern.map((part, i) => (part === "*" ? samples[fields[pattern[i - 1]!] ?? "subject"]![0] : part))
    return `${method} /${parts.join("/")}`
  })
}

/** Tries every other admin call, plan and registry route. Returns those that were not denied. */
export async function changeEverything(user: User, samples: Samples): Promise<ReadonlyArray<string>> {
  const passed: Array<string> = []
  for (const [tag, { payloadSchema }] of AdminRpcs.requests) {
    if (tag === "ApplyPlan" || (AdminViews.requests.has(tag) && !ENDLESS.test(tag))) continue
    for (const payload of payloadsOf(payloadSchema.ast, samples)) {
      let reply = await user.call(tag, payload)
      if (tag === "Plan" && reply.status === 200)
        reply = await user.call("ApplyPlan", { ...JSON.parse(reply.text), yes: true })
      // The broker hides the tokens of other users.
      if (reply.status !== 403 && !reply.text.includes("DELEGATION_TOKEN_NOT_FOUND"))
        passed.push(`${tag} ${JSON.stringify(payload)}: ${reply.status} ${reply.text}`)
    }
  }
  for (const route of routesOf(samples).filter((one) => !one.startsWith("GET"))) {
    const { status, text } = await user.registry(route, { schema: samples.schema![0] })
    if (status !== 403) passed.push(`${route}: ${status} ${text}`)
  }
  return passed
}
