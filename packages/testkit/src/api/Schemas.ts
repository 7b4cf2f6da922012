/** `registerSchema()`, and the options of `produce()` that choose schemas. */

import { SCHEMA_TYPE_NAMES } from "@chronik-effect/core/admin/SchemaNames.ts"
import {
  type Check,
  type Checks,
  checkArgument,
  fields,
  integer,
  listOf,
  oneOf,
  required,
  satisfying,
  text
} from "@chronik-effect/core/base/Arguments.ts"
import { exactJson } from "@chronik-effect/core/base/ExactJson.ts"
import { inCall } from "../harness/CallerSignal.ts"
import type { Harness } from "../harness/Harness.ts"
import { loadSchemas } from "../operations/Producing.ts"
import { kitCall } from "./Calls.ts"
import type { ProduceOptions, RegisterSchema, SchemaChoice, SchemaOptions } from "./Records.ts"

const CHOICE: Checks<SchemaChoice> = { subject: required(text), version: integer(1), message: text }
const choice: Check = (value, name) => (typeof value === "string" ? text : fields(CHOICE))(value, name)
const PRODUCE: Checks<Omit<ProduceOptions, "signal">> = { keySchema: choice, valueSchema: choice }

const REGISTER: Checks<SchemaOptions> = {
  type: oneOf(SCHEMA_TYPE_NAMES),
  references: listOf(fields({ name: required(text), subject: required(text), version: required(integer(1)) }))
}
const schemaData = satisfying(
  "text or a JSON value",
  (value) => typeof value === "string" || (typeof value === "object" && value !== null && !ArrayBuffer.isView(value))
)

/** Checks the options of `produce()`. Returns undefined if they choose no schema. */
export function choicesOf(options: ProduceOptions = {}) {
  checkArgument("produce()", "options", options, fields(PRODUCE))
  const [key, value] = [options.keySchema, options.valueSchema].map((one) =>
    typeof one === "string" ? { subject: one } : one
  )
  return key === undefined && value === undefined ? undefined : { key, value }
}

/** Checks the arguments of `registerSchema()`, and returns them as one request. */
export function proposalOf(...[subject, schema, options = {}]: Parameters<RegisterSchema>) {
  checkArgument("registerSchema()", "subject", subject, text)
  checkArgument("registerSchema()", "schema", schema, schemaData)
  checkArgument("registerSchema()", "options", options, fields(REGISTER))
  return {
    ...options,
    subject,
    schema: typeof schema === "string" ? schema : exactJson("registerSchema()", "schema", schema)
  }
}

export const makeRegisterSchema = (harness: Harness): RegisterSchema =>
  kitCall(harness, (...args) => {
    const proposal = proposalOf(...args)
    return loadSchemas().then(inCall(({ register }) => register(harness, proposal)))
  })
