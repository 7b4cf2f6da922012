/**
 * What the rest of a node knows of its schema registry, whose code (`registry/`) is loaded only if it is enabled.
 *
 * The port is bound before the node registers. The registry itself starts last, because it is a client of the node.
 */

import type { BuiltInRegistry } from "@chronik-effect/client/registry/RegistryTransport.ts"
import type { TopicSettings } from "@chronik-effect/core/config/TopicSettings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { RecordError } from "@chronik-effect/core/record/BatchRules.ts"
import { Context, type Effect, Layer } from "effect"

export interface SchemaRejection {
  readonly errorCode: ErrorCode
  readonly message: string
  readonly recordErrors: ReadonlyArray<RecordError>
}

/** Undefined means that the batch is valid. */
export type SchemaVerdict = SchemaRejection | undefined

export const NO_REGISTRY: SchemaRejection = {
  errorCode: ErrorCode.INVALID_RECORD,
  message:
    "The topic has schema validation, but this node runs no schema registry. Start the node with " +
    "--schema-registry, or remove the topic's confluent.*.schema.validation configs.",
  recordErrors: []
}

/**
 * Whether the registry can read its topic up to the end. A topic that does not exist yet is `readable`. `awaits-nodes`
 * means that the topic has no leader, and that this node has not read it since its start.
 */
export type RegistryHealth = "readable" | "unreadable" | "awaits-nodes"

export interface RegistryPort {
  /** The URL that is advertised to clients. */
  readonly url: string
  /**
   * Checks that the records of a well-formed batch name schemas of the topic's subjects. Returns an effect if that takes
   * time. The batch must then not change until the effect completes. Work in the call is taken from `inlineBytes`.
   */
  readonly validate: (
    topic: string,
    settings: TopicSettings,
    batch: Uint8Array,
    budget: { inlineBytes: number }
  ) => SchemaVerdict | Effect.Effect<SchemaVerdict>
  readonly respond: BuiltInRegistry
  /** Tries to read the topic, and waits briefly if it cannot. */
  readonly probe: Effect.Effect<RegistryHealth>
}

/** Undefined if the node runs no registry. */
export const RegistryPort: Context.Service<RegistryPort, RegistryPort | undefined> =
  Context.Service("chronik/RegistryPort")

export const layerNoRegistry: Layer.Layer<RegistryPort> = Layer.succeed(RegistryPort, undefined)
