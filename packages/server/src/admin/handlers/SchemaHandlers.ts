/** Admin handlers for schemas. They call the node's registry through its REST API, with the caller's permissions. */

import { ifMissing, type RegistryError, rejected } from "@chronik-effect/client/registry/RegistryCalls.ts"
import { RegistryClient, type SchemaBody } from "@chronik-effect/client/registry/RegistryClient.ts"
import { InvalidInput, NotFound, Unavailable } from "@chronik-effect/core/admin/AdminErrors.ts"
import type { Input } from "@chronik-effect/core/admin/AdminRpcs.ts"
import { SCHEMA_TYPES } from "@chronik-effect/schemas/model/SchemaFormat.ts"
import { inferType } from "@chronik-effect/schemas/records/InferType.ts"
import { Code } from "@chronik-effect/schemas/registry/RegistryError.ts"
import { Effect } from "effect"
import { pageOf } from "../caller/InternalClient.ts"
import type { NodeRegistry } from "./NodeRegistry.ts"

const LATEST_MAX = 1_000
const CONCURRENCY = 8

const NO_REGISTRY =
  "This node has no schema registry. Start it with --schema-registry, or set the broker config schema.registry.url."

export const fromRegistry = ({ kind, message }: RegistryError): InvalidInput | NotFound | Unavailable => {
  if (kind === "missing") return new NotFound({ message })
  if (kind === "rejected") return new InvalidInput({ message })
  const advice = kind === "login" ? " Check the broker config schema.registry.basic.auth.user.info." : ""
  return new Unavailable({ message: message + advice })
}

export const withRegistry = <A>(
  registry: NodeRegistry | undefined,
  call: (client: RegistryClient) => Effect.Effect<A, RegistryError>
): Effect.Effect<A, InvalidInput | NotFound | Unavailable> =>
  registry === undefined
    ? Effect.fail(new InvalidInput({ message: NO_REGISTRY }))
    : Effect.mapError(call(new RegistryClient(registry.transport)), fromRegistry)

function bodyOf({ schema, type, references = [] }: Input<"RegisterSchema">): Effect.Effect<SchemaBody, InvalidInput> {
  const stated = SCHEMA_TYPES.find((one) => one === type)
  // An external registry may know further types.
  if (type !== undefined && stated === undefined) return Effect.succeed({ type, schema, references })
  return Effect.mapBoth(Effect.fromResult(inferType(schema, { stated, option: '"type"' })), {
    onSuccess: (inferred) => ({ type: inferred, schema, references }),
    onFailure: (why) => new InvalidInput({ message: `The schema ${why}` })
  })
}

const listSubjects = Effect.fnUntraced(function* (client: RegistryClient, request: Input<"Subjects">) {
  const { page, leftOut } = yield* pageOf(yield* client.subjects(), (name) => name, request)
  if (request.latest !== true) return { subjects: page.map((subject) => ({ subject })), leftOut }
  if (page.length > LATEST_MAX) {
    return yield* rejected(`"latest" works for at most ${LATEST_MAX} subjects. Lower "limit", or set "search".`)
  }
  const summaryOf = (subject: string) =>
    client.version(subject).pipe(
      Effect.map(({ version, id, type }) => ({ subject, latest: { version, id, type } })),
      // The subject has been deleted since it was listed.
      ifMissing(() => Effect.succeed({ subject })),
      // The user may describe the subject, but not read it.
      Effect.catchIf(
        ({ code }) => code === Code.FORBIDDEN,
        () => Effect.succeed({ subject })
      )
    )
  return { subjects: yield* Effect.forEach(page, summaryOf, { concurrency: CONCURRENCY }), leftOut }
})

const schemaById = Effect.fnUntraced(function* (client: RegistryClient, { id }: Input<"SchemaById">) {
  const handle = /^\d+$/.test(String(id)) ? Number(id) : id
  const body = yield* client.schema(handle)
  return { ...body, versions: typeof handle === "number" ? yield* client.placesOf(handle) : [] }
})

export const schemaHandlers = (registry: NodeRegistry | undefined) => {
  const onResource = <A>(call: (client: RegistryClient) => Effect.Effect<A, RegistryError>) =>
    withRegistry(registry, call)
  /** These calls need no resource, so a missing one means that the URL is wrong. */
  const request = <A>(call: (client: RegistryClient) => Effect.Effect<A, RegistryError>) =>
    Effect.catchTag(onResource(call), "NotFound", ({ message }) => Effect.fail(new Unavailable({ message })))
  return {
    SchemaRegistry: () => Effect.succeed({ kind: registry?.kind ?? "none" }),
    Subjects: (input: Input<"Subjects">) => request((client) => listSubjects(client, input)),
    Subject: ({ subject }: Input<"Subject">) =>
      onResource((client) =>
        Effect.zipWith(client.versions(subject), client.compatibility(subject), (versions, level) => ({
          subject,
          versions: versions.toSorted((a, b) => a - b),
          ...level
        }))
      ),
    SchemaVersion: ({ subject, version }: Input<"SchemaVersion">) =>
      onResource((client) => client.version(subject, version)),
    SchemaById: (input: Input<"SchemaById">) => onResource((client) => schemaById(client, input)),
    CheckSchema: (input: Input<"CheckSchema">) =>
      Effect.flatMap(bodyOf(input), (body) => onResource((client) => client.check(input.subject, body, input.version))),
    RegisterSchema: (input: Input<"RegisterSchema">) =>
      Effect.flatMap(bodyOf(input), (body) =>
        onResource((client) => client.register(input.subject, body, input.normalize))
      ),
    DeleteSubject: ({ subject, permanent = false }: Input<"DeleteSubject">) =>
      onResource((client) => Effect.map(client.delete(subject, undefined, permanent), (versions) => ({ versions }))),
    DeleteSchemaVersion: ({ subject, version, permanent = false }: Input<"DeleteSchemaVersion">) =>
      onResource((client) => Effect.asVoid(client.delete(subject, version, permanent))),
    SetCompatibility: ({ subject, compatibility }: Input<"SetCompatibility">) =>
      request((client) => client.setCompatibility(subject, compatibility))
  }
}
