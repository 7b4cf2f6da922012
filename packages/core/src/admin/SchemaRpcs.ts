/**
 * Admin calls for schemas. They use the node's built-in registry, or else the one at the broker config
 * `schema.registry.url`. Without a registry, they fail with `InvalidInput`.
 */
import { Rpc } from "effect/rpc"
import * as Schema from "effect/Schema"
import { RequestError, ResourceError } from "./AdminErrors.ts"
import { openLiterals } from "./Literals.ts"
import { COMPATIBILITY_LEVELS, SCHEMA_TYPE_NAMES } from "./SchemaNames.ts"

export const SchemaTypeName = openLiterals(SCHEMA_TYPE_NAMES)

/** A version of a subject, from 1. */
export const VersionNumber = Schema.Int.check(Schema.isGreaterThanOrEqualTo(1))

const SchemaReference = Schema.Struct({
  /** The name by which the schema refers to the other one: an Avro type, a Protobuf import or a `$ref`. */
  name: Schema.String,
  subject: Schema.String,
  version: Schema.Int
})

const stored = {
  type: SchemaTypeName,
  /** The schema's text. */
  schema: Schema.String,
  references: Schema.Array(SchemaReference)
}

const proposed = {
  subject: Schema.String,
  /** The schema's text. */
  schema: Schema.String,
  /** Default: inferred from the text. The call fails if the text leaves a doubt. */
  type: Schema.optional(SchemaTypeName),
  references: Schema.optional(Schema.Array(SchemaReference))
}

export const SubjectSummary = Schema.Struct({
  subject: Schema.String,
  /** The latest version, if the request set `latest`. */
  latest: Schema.optional(Schema.Struct({ version: Schema.Int, id: Schema.Int, type: SchemaTypeName }))
})

export const SubjectDetails = Schema.Struct({
  subject: Schema.String,
  /** The versions that are not deleted, in ascending order. */
  versions: Schema.Array(Schema.Int),
  /** The compatibility level that applies to the subject. */
  compatibility: openLiterals(COMPATIBILITY_LEVELS),
  /** Whether that is the global level, because the subject has none of its own. */
  inherited: Schema.Boolean
})

export const SchemaVersionView = Schema.Struct({
  subject: Schema.String,
  version: Schema.Int,
  id: Schema.Int,
  /** Older registries have no GUIDs. */
  guid: Schema.optional(Schema.String),
  ...stored
})

/** Returns which schema registry the node uses. */
export const SchemaRegistry = Rpc.make("SchemaRegistry", {
  success: Schema.Struct({ kind: openLiterals(["built-in", "external", "none"]) })
})

/** Lists the subjects of the schema registry, sorted by name. */
export const Subjects = Rpc.make("Subjects", {
  payload: {
    /** A substring of the name. */
    search: Schema.optional(Schema.String),
    /** Default: 100. The result's `leftOut` counts the matches beyond the limit. */
    limit: Schema.optional(Schema.Int),
    /** Whether to look up the latest version of each subject. That works for at most 1,000 subjects. */
    latest: Schema.optional(Schema.Boolean)
  },
  success: Schema.Struct({ subjects: Schema.Array(SubjectSummary), leftOut: Schema.Int }),
  error: RequestError
})

/** Describes a subject: its versions and its compatibility level. */
export const Subject = Rpc.make("Subject", {
  payload: Schema.Struct({ subject: Schema.String }),
  success: SubjectDetails,
  error: ResourceError
})

/** Returns one version of a subject. */
export const SchemaVersion = Rpc.make("SchemaVersion", {
  payload: {
    subject: Schema.String,
    /** Default: the latest. */
    version: Schema.optional(VersionNumber)
  },
  success: SchemaVersionView,
  error: ResourceError
})

/** Returns the schema that a record names. */
export const SchemaById = Rpc.make("SchemaById", {
  payload: {
    /** The schema's id, or its GUID. */
    id: Schema.Union([Schema.Int, Schema.String])
  },
  success: Schema.Struct({
    ...stored,
    /** The subjects and versions that have this schema. The list is empty for a GUID. */
    versions: Schema.Array(Schema.Struct({ subject: Schema.String, version: Schema.Int }))
  }),
  error: ResourceError
})

/** Checks whether a subject's compatibility level allows a schema, without registering it. */
export const CheckSchema = Rpc.make("CheckSchema", {
  payload: {
    ...proposed,
    /** The version to compare with. Default: those that a registration would compare with. */
    version: Schema.optional(VersionNumber)
  },
  success: Schema.Struct({
    compatible: Schema.Boolean,
    /** The registry's reasons, if the schema is incompatible. */
    messages: Schema.Array(Schema.String)
  }),
  error: ResourceError
})

/** Registers a schema as the next version of a subject. If the subject has the schema already, returns that version. */
export const RegisterSchema = Rpc.make("RegisterSchema", {
  payload: {
    ...proposed,
    /** Whether the registry removes differences of order that have no meaning. */
    normalize: Schema.optional(Schema.Boolean)
  },
  success: Schema.Struct({ id: Schema.Int, version: Schema.Int }),
  error: ResourceError
})

const deletion = {
  subject: Schema.String,
  /** Whether to delete for good. After a soft deletion, records that use the schema can still be decoded. */
  permanent: Schema.optional(Schema.Boolean)
}

/** Deletes all versions of a subject, and returns their numbers. */
export const DeleteSubject = Rpc.make("DeleteSubject", {
  payload: Schema.Struct(deletion),
  success: Schema.Struct({ versions: Schema.Array(Schema.Int) }),
  error: ResourceError
})

/** Deletes one version of a subject. */
export const DeleteSchemaVersion = Rpc.make("DeleteSchemaVersion", {
  payload: Schema.Struct({ ...deletion, version: VersionNumber }),
  error: ResourceError
})

/** Sets the compatibility level of a subject. The subject need not exist yet. */
export const SetCompatibility = Rpc.make("SetCompatibility", {
  payload: { subject: Schema.String, compatibility: Schema.Literals(COMPATIBILITY_LEVELS) },
  error: RequestError
})
