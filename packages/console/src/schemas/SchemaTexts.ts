/** The text of a schema, as the console shows and compares it. */
import type { Success } from "../api/Calls.ts"
import { prettyJson } from "../text/Json.ts"

export type Stored = Omit<Success<"SchemaById">, "versions">

/** Protobuf is not JSON, and the registry has formatted it already. */
export const prettyOf = ({ schema }: Stored): string => prettyJson(schema) ?? schema.trimEnd()

/** Includes the references, because two versions may differ only in them. */
export const comparedText = (one: Stored): string =>
  [
    ...one.references.map(({ name, subject, version }) => `// Reference ${name}: version ${version} of ${subject}`),
    prettyOf(one)
  ].join("\n")
