/** The checks of a new schema that the configs `validateNewSchemas` and `validateFields` turn on. */
import type { SchemaSource } from "../model/SchemaFormat.ts"
import { propertyOf } from "./Contracts.ts"
import type { Content } from "./Records.ts"
import type { RegistryState } from "./RegistryState.ts"
import { textOf } from "./Sources.ts"
import type { Task } from "./Task.ts"

const RESERVED = "confluent:reserved"

const reservedBy = (content: Content | undefined): ReadonlySet<string> =>
  new Set((content && propertyOf(content, RESERVED))?.split(",").flatMap((name) => name.trim() || []))

/** Throws if the schema is invalid, and returns the reasons why it may not follow `latest`. */
export function* optionalChecks(
  state: RegistryState,
  subject: string,
  { content, source }: { readonly content: Content; readonly source: SchemaSource },
  latest: Content | undefined
): Task<ReadonlyArray<string>> {
  const type = content.schemaType
  if (state.setting("configs", subject, "validateNewSchemas") === true)
    yield* textOf({ kind: "validate", type, source })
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
