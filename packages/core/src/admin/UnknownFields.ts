/**
 * Decides which unknown fields of an admin call are mistakes. All others are ignored, because programs pass whole rows
 * and their own objects, as in `addPartitions({ ...row, partitions: 3 })`.
 */
import * as RpcSchema from "effect/rpc/RpcSchema"
import type * as SchemaAST from "effect/SchemaAST"
import { nearMiss } from "../base/Suggest.ts"
import { type AdminRpc, AdminRpcs, AdminViews } from "./AdminRpcs.ts"

const PARTITIONS = /partition(s|_?(ids?|index(es)?|list|numbers?))?$/i
const LETTER_FIELDS = { id: /ids?$|^(job|letter|topic|partition|offset|limit)s?$/i, deadLetter: /^(dead|dlq)/i }
const ACL_FIELDS = { permission: /permission|deny/i, patternType: /pattern|prefix/i }

/**
 * Other names for a field that narrows a change or gives it its meaning. Without that field, the call would do more
 * than the caller asked for, or something else. Some of the calls do not have the field at all.
 */
const SYNONYMS: Readonly<Record<string, Readonly<Record<string, RegExp>> | undefined>> = {
  AlterConfigs: { set: /^config(s|_?entries|uration)?$/i, reset: /^(unset|delete|remove)$/i },
  CreateAcls: ACL_FIELDS,
  DeleteAcls: ACL_FIELDS,
  CreateTopic: { partitions: /^(num_?partitions|partition_?count)$/i, configs: /^config_?entries$/i },
  DeleteOffsets: { partitions: PARTITIONS },
  DeleteRecords: { offset: /offset|before|below|until|^older|^(up_?)?to$/i },
  Discard: LETTER_FIELDS,
  ElectPreferred: { topic: /^(topic|partition)s?$/i },
  Produce: { key: /^key_?base64$/i, valueSchema: /^(key|value)_?schema$/i },
  Reassign: { partitions: PARTITIONS },
  Redrive: LETTER_FIELDS,
  ResetGroup: { topic: /topic(s|_?(names?|list|partitions))?$/i, partitions: PARTITIONS },
  SpreadReplicas: { topic: /^topics?$/i }
} satisfies { [Tag in AdminRpc["_tag"]]?: unknown }

/** These are mistakes even in a whole row, because the call would delete more than the row describes. */
const NARROWER_ROWS = ["DeleteOffsets.partition", "DeleteSubject.version"]

const OFF: ReadonlyArray<unknown> = [false, "false", null, 0, "0"]

/** Inside a record or an ACL, a word such as `preview` is the program's own data. */
const asksForDryRun = (path: string, name: string, value: unknown): boolean => {
  if (OFF.includes(value)) return path === "" && name === "execute"
  if (path === "" && /^(dry|preview|simulate)$/i.test(name)) return true
  return /dry.?run/i.test(name) || nearMiss(name, ["dryRun", "validateOnly"]) !== undefined
}

/** Whether a synonym asks for what the call does without it. */
const isDefault = (call: string, value: unknown): boolean =>
  value === null ||
  value === false ||
  (call.endsWith("Acls") && typeof value === "string" && /^(allow|literal)$/i.test(value))

const structsIn = (ast: SchemaAST.AST): ReadonlyArray<SchemaAST.Objects> => {
  if (ast._tag === "Union") return ast.types.flatMap(structsIn)
  if (ast._tag === "Arrays") return ast.rest.flatMap(structsIn)
  return ast._tag === "Objects" ? [ast, ...ast.propertySignatures.flatMap(({ type }) => structsIn(type))] : []
}

/**
 * The fields of every object in every result. The parts of a plan are no rows: they resemble requests, and would excuse
 * mistakes. `findings` does not count either, because many kinds of rows have it.
 */
export const ROWS = [...AdminRpcs.requests.values()]
  .filter(({ _tag }) => _tag !== "Plan")
  .map(({ successSchema }) => successSchema)
  .flatMap((result) => structsIn((RpcSchema.isStreamSchema(result) ? result.success : result).ast))
  .map(({ propertySignatures }) => propertySignatures.filter(({ name }) => name !== "findings"))
/** Beside the field that they resemble, such as `node`, these names are no misspellings. */
const WORDS = new Set([...ROWS.flat().map(({ name }) => name), "code", "mode", "note"])

/** An input that shares this many fields with a row comes from that row, even if the program has removed others. */
const SHARED_FIELDS = 4

const isFromRow = (name: string, given: ReadonlyArray<string>, sharedMin: number): boolean =>
  ROWS.some((row) => {
    if (!row.some((field) => field.name === name)) return false
    const shared = row.filter((field) => given.includes(String(field.name)))
    const required = row.filter(({ type }) => type.context?.isOptional !== true)
    return shared.length >= Math.max(sharedMin, Math.min(SHARED_FIELDS, required.length))
  })

export interface UnknownField {
  readonly call: string
  /** The path of its object, which is empty for the input itself. */
  readonly path: string
  readonly name: string
  readonly value: unknown
  /** The fields that its object may have. */
  readonly known: ReadonlyArray<string>
  /** The fields that its object has. */
  readonly given: ReadonlyArray<string>
}

export const isMistake = ({ call, path, name, value, known, given }: UnknownField): boolean => {
  // Polling libraries add this parameter to bypass caches.
  if (name === "_") return false
  // An ignored filter of a testing call would let a test pass, and the nested fields of a quota are settings.
  if (!AdminRpcs.requests.has(call) || (call === "AlterQuotas" && path !== "")) return true
  if (!AdminViews.requests.has(call) && asksForDryRun(path, name, value)) return true
  if (NARROWER_ROWS.includes(`${call}.${name}`) && !given.includes("partitions")) return true
  const isAbsent = (field: string) => !known.some((one) => one.startsWith(field) && given.includes(one))
  // A query may try to reach into a field, as in `from[offset]`.
  const meant = nearMiss(name, known) ?? known.find((one) => one === name.split(/[.[]/, 1)[0])
  const isSuspect =
    meant === undefined
      ? !isDefault(call, value) &&
        Object.entries(SYNONYMS[call] ?? {}).some(([field, names]) => names.test(name) && isAbsent(field))
      : isAbsent(meant) || !WORDS.has(name)
  // In the scope of a reset, a small row such as `{ topic, partitions }` is more likely a misplaced filter.
  return isSuspect && !isFromRow(name, given, call === "ResetGroup" && path !== "to" ? 3 : 2)
}
