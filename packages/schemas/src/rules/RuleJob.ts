/**
 * The work that the registry needs from a schema format. Jobs and results are plain data, so a large job can run in a
 * worker thread.
 */
import {
  type Incompatibility,
  InvalidSchema,
  type Role,
  type SchemaFormat,
  type SchemaSource,
  type SchemaType
} from "../model/SchemaFormat.ts"

export type RuleJob = { readonly type: SchemaType; readonly source: SchemaSource } & (
  | { readonly kind: "print"; readonly normalize: boolean; readonly countsMapEntries?: boolean }
  | { readonly kind: "identify"; readonly normalize: boolean; readonly role: Role }
  | { readonly kind: "resolve" | "withoutExtensions" }
  | { readonly kind: "serialize"; readonly fileName: string }
  | { readonly kind: "compare"; readonly writer: SchemaSource; readonly lenient: boolean }
  | { readonly kind: "validate" | "fields" }
)

export interface RuleResult {
  /** The result of every job except `identify` and `compare`. */
  readonly text?: string
  readonly identities?: ReadonlyArray<string>
  readonly incompatibilities?: ReadonlyArray<Incompatibility>
  readonly fields?: ReadonlyArray<string>
  /** The message of an `InvalidSchema`. */
  readonly invalid?: string
}

export type RunJob = (job: RuleJob) => RuleResult

/** Returns the number of characters that a job parses. */
export const sizeOf = (job: RuleJob): number =>
  [job.source, ...(job.kind === "compare" ? [job.writer] : [])]
    .flatMap((source) => [source, ...source.references])
    .reduce((sum, { text }) => sum + text.length, 0)

export const jobRunner = <Parsed>(
  format: SchemaFormat<Parsed>,
  serialize: (schema: Parsed, fileName: string) => string = (schema) => format.print(schema, false)
): RunJob => {
  // A registration passes the same source to many jobs.
  const parsed = new WeakMap<SchemaSource, Parsed>()
  const parse = (source: SchemaSource): Parsed => parsed.getOrInsertComputed(source, () => format.parse(source))
  return (job) => {
    try {
      if (job.kind === "identify" && format.identifyText)
        return { identities: [format.identifyText(job.source.text, job.normalize)] }
      const schema = parse(job.source)
      switch (job.kind) {
        case "validate":
          format.validate?.(schema)
          return { text: "" }
        case "fields":
          return { fields: [...format.fieldNames(schema)] }
        case "compare":
          return { incompatibilities: format.compare(schema, parse(job.writer), job.lenient) }
        case "print":
          return { text: format.print(schema, job.normalize, job.countsMapEntries) }
        case "identify":
          return {
            identities: [
              format.identify?.(schema, job.normalize, job.role) ?? format.print(schema, job.normalize)
            ].flat()
          }
        case "resolve":
        case "withoutExtensions":
          return { text: format[job.kind]?.(schema) ?? format.print(schema, false) }
        case "serialize":
          return { text: serialize(schema, job.fileName) }
      }
    } catch (error) {
      if (error instanceof InvalidSchema) return { invalid: error.message }
      throw error
    }
  }
}
