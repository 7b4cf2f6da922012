/** The test kit's use of the schema registry. The kit loads this module when a test first needs a schema. */

import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import { decodedViewOf, RecordDecoder } from "@chronik-effect/client/registry/RecordDecoder.ts"
import { encodeRecords, type SchemaChoices } from "@chronik-effect/client/registry/RecordEncoder.ts"
import type { RegistryError } from "@chronik-effect/client/registry/RegistryCalls.ts"
import { type Reference, RegistryClient } from "@chronik-effect/client/registry/RegistryClient.ts"
import { type RegistryTransport, RegistryUnreachable } from "@chronik-effect/client/registry/RegistryTransport.ts"
import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import type { ReadRecord } from "@chronik-effect/core/record/Records.ts"
import { inferType } from "@chronik-effect/schemas/records/InferType.ts"
import { nodeRegistry } from "@chronik-effect/server/admin/handlers/NodeRegistry.ts"
import { Effect, Result } from "effect"
import type { Harness } from "../harness/Harness.ts"
import { limited } from "../harness/WaitLimit.ts"
import type { DecodedViews, OutgoingRecord } from "./RecordTypes.ts"

const NO_NODE = new RegistryUnreachable({ message: "No node is running. Restart one, or start a new broker." })
const NO_REGISTRY =
  'The broker has no schema registry. Start it with "schemaRegistry: true", or set the config schema.registry.url.'

const servingRegistry = (harness: Harness) =>
  Effect.tryPromise({
    try: () => harness.nodes.find(({ isServing }) => isServing)?.run(nodeRegistry) ?? Promise.reject(NO_NODE),
    catch: (error) => {
      rethrowAssertion(error)
      return NO_NODE
    }
  })

/** Chooses a node for each request, because a wait outlasts restarts and failovers. */
const transportOf =
  (harness: Harness): RegistryTransport =>
  (request) =>
    Effect.flatMap(
      servingRegistry(harness),
      (registry) => registry?.transport(request) ?? Effect.fail(new RegistryUnreachable({ message: NO_REGISTRY }))
    )

async function callRegistry<A>(harness: Harness, call: (client: RegistryClient) => Effect.Effect<A, RegistryError>) {
  await harness.afterRestarts()
  return limited(Effect.runPromise(call(new RegistryClient(transportOf(harness)))), {
    what: "the schema registry to respond",
    advice: "Call report() to see which nodes are serving."
  })
}

export type Decode = (record: ReadRecord) => Effect.Effect<DecodedViews>

/** Returns undefined if the broker has no registry. Fails with a retriable error while no node is running. */
export const makeDecode = (harness: Harness): Effect.Effect<Decode | undefined, ClientError> =>
  Effect.mapBoth(servingRegistry(harness), {
    onFailure: ({ message }) => clientError("closed", message),
    onSuccess: (registry): Decode | undefined => {
      if (registry === undefined) return undefined
      const decoder = new RecordDecoder(new RegistryClient(transportOf(harness)))
      return (record) =>
        Effect.map(decoder.decode(record), ({ key, value }) => ({
          decodedKey: key && decodedViewOf(key),
          decodedValue: value && decodedViewOf(value)
        }))
    }
  })

export const encode = (
  harness: Harness,
  choices: SchemaChoices,
  records: ReadonlyArray<OutgoingRecord>
): Promise<Array<OutgoingRecord>> => callRegistry(harness, (client) => encodeRecords(client, choices, records))

export interface Proposal {
  readonly subject: string
  readonly schema: string
  readonly type?: string | undefined
  readonly references?: ReadonlyArray<Reference> | undefined
}

const typeOf = (schema: string): string =>
  Result.getOrThrowWith(
    inferType(schema, { option: 'the option "type"' }),
    (why) => new TypeError(`registerSchema(): the schema ${why}`)
  )

export const register = async (
  harness: Harness,
  { subject, schema, type = typeOf(schema), references = [] }: Proposal
) => callRegistry(harness, (client) => client.register(subject, { type, schema, references }))
