/** The checks of a new schema that the configs `validateNewSchemas` and `validateFields` control. */
import type { SchemaSource } from "../model/SchemaFormat.ts"
import { propertyOf } from "./Contracts.ts"
import type { Content } from "./Records.ts"
import { UnparsedSchema } from "./RegistryError.ts"
import type { RegistryState } from "./RegistryState.ts"
import { isImporting } from "./Settings.ts"
import type { Task } from "./Task.ts"

const RESERVED = "confluent:reserved"

const reservedBy = (content: Content | undefined): ReadonlySet<string> =>
  new Set((content && propertyOf(content, RESERVED))?.split(",").flatMap((name) => name.trim() || []))

const ADVICE = 'Correct the schema, or set "validateNewSchemas" to false in the subject\'s config.'

/** A text that the subject already has is not new, and neither is an imported one. */
function* validateNew(state: RegistryState, subject: string, content: Content, source: SchemaSource): Task<void> {
  if (state.setting("configs", subject, "validateNewSchemas") === false || isImporting(state, subject)) return
  const { invalid } = yield { kind: "validate", type: content.schemaType, source }
  if (invalid === undefined) return
  if (state.versions(subject).some(({ schema }) => schema === content.schema || schema === source.text)) return
  throw new UnparsedSchema(content.schemaType, `${invalid} ${ADVICE}`)
}

/** Throws if the schema is invalid, and returns the reasons why it may not follow `latest`. */
export function* optionalChecks(
  state: RegistryState,
  subject: string,
  { content, source }: { readonly content: Content; readonly source: SchemaSource },
  latest: Content | undefined
): Task<ReadonlyArray<string>> {
  const type = content.schemaType
  if (type === "AVRO") yield* validateNew(state, subject, content, source)
  if (state.setting("configs", subject, "validateFields") !== true) return []
  const reserved = reservedBy(content)
  const { fields = [] } = yield { kind: "fields", type, source }
  return [
    ...[...reservedBy(latest)]
      .filter((name) => !reserved.has(name))
      .map((name) => `${name} (RESERVED_FIELD_REMOVED): Keep this name in the property ${RESERVED}.`),
    ...fields
      .filter((name) => reserved.has(name))
      .map(
        (name) =>
          `${name} (FIELD_CONFLICTS_WITH_RESERVED_FIELD): The property ${RESERVED} has this name. Rename the field.`
      )
  ]
}
