/**
 * Reads the input of `apply` (docs/apply.md). The sections of all its documents are joined as if they were written in
 * one file. The entries without mistakes are kept, so that a broker can check them too.
 */

import { dirname, resolve } from "node:path"
import { didYouMean } from "@chronik-effect/core/base/Suggest.ts"
import { toConfigUnit } from "@chronik-effect/core/config/Quantity.ts"
import { unitFindings } from "@chronik-effect/core/config/RetentionChange.ts"
import { IMPORT_SOURCE } from "@chronik-effect/core/config/TopicConfig.ts"
import type { QuotaEntity } from "@chronik-effect/core/metadata/ClientQuotas.ts"
import { topicNameProblem } from "@chronik-effect/core/metadata/Decide.ts"
import { collisionsAmong } from "@chronik-effect/core/metadata/NameCollisions.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import {
  type Acl,
  CLUSTER_NAME,
  cliNameOf,
  codeOf,
  Operation,
  operationsOf,
  PatternType,
  Permission,
  ResourceType,
  WILDCARD
} from "@chronik-effect/core/security/Acl.ts"
import { fullPrincipal, patternOf } from "@chronik-effect/core/security/AclText.ts"
import { SUBJECT_PREFIX } from "@chronik-effect/core/security/SubjectAcls.ts"
import { readPasswordFile } from "@chronik-effect/platform/input/InputFiles.ts"
import { type Env, readInt } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { EXPORT_END, EXPORT_START } from "./ExportMarkers.ts"
import { type InputFile, type Inputs, identityOf, readInputs, STDIN_PATH } from "./Inputs.ts"
import { limitsOf } from "./QuotaLimits.ts"
import { applyFinding, type Remark } from "./Reasons.ts"
import { SourceMap } from "./SourceMap.ts"
import {
  type Declared,
  type DeclaredConfig,
  type DeclaredTopic,
  type DeclaredUser,
  type Limit,
  limitKey,
  SECTIONS,
  type Section,
  type Written
} from "./State.ts"
import { type Field, isEmpty, YamlReader } from "./YamlReader.ts"

export interface StateFile {
  readonly sources: SourceMap
  readonly declared: Declared
  readonly mistakes: ReadonlyArray<Remark>
  readonly warnings: ReadonlyArray<Remark>
  /** The signs that entries are missing, which pruning would delete. */
  readonly gaps: ReadonlyArray<Finding>
  /** Whether standard input lacks an end marker. A program that fails while it writes leaves no other sign. */
  readonly mayBeCut: boolean
  /** The variables that have passwords. */
  readonly variables: ReadonlyArray<string>
}

/** Where the files and their passwords come from. */
export interface FileSource {
  /** Files and directories. */
  readonly paths: ReadonlyArray<string>
  /** The content for the path `-`. */
  readonly stdin?: Uint8Array | undefined
  readonly env: Env
  /** Returns the path of a password file that the file `from` names. Default: relative to that file. */
  readonly locate?: (path: string, from: string) => string
  /** Whether a password that cannot be read is unknown, instead of a mistake. */
  readonly isDryRun?: boolean
}

/** YAML's own marker for the end of a document. */
export const DOCUMENT_END = "..."

export const RESOURCE_KEYS = [
  ["topic", ResourceType.TOPIC],
  ["group", ResourceType.GROUP],
  ["cluster", ResourceType.CLUSTER],
  ["transactionalId", ResourceType.TRANSACTIONAL_ID],
  ["subject", ResourceType.TOPIC],
  ["token", ResourceType.DELEGATION_TOKEN],
  ["userPrincipal", ResourceType.USER]
] as const

export const ENTITY_KEYS = [
  ["client-id", "clientId", "defaultClientId"],
  ["ip", "ip", "defaultIp"],
  ["user", "user", "defaultUser"]
] as const

/** Reads a value with a parser of the command line. */
function parsed<A>(
  yaml: YamlReader,
  field: Field | undefined,
  parse: (text: string, name: string) => A
): Written<A> | undefined {
  const text = yaml.text(field)
  if (field === undefined || text === undefined) return undefined
  try {
    return { line: field.line, value: parse(text, field.name) }
  } catch (error) {
    if (!(error instanceof CliFailure)) throw error
    return yaml.reject(field, error.message)
  }
}

/** Helm writes a large integer as 6.048e+08. */
const withoutExponent = (text: string): string =>
  /^[\d.]+e\+?\d+$/i.test(text) && Number.isSafeInteger(Number(text)) ? String(Number(text)) : text

function readTopics(yaml: YamlReader, sections: ReadonlyArray<Field>, warnings: Array<Remark>): Declared["topics"] {
  const topics = new Map<string, DeclaredTopic>()
  const entries = yaml.joinedEntries(sections)
  const collisions = collisionsAmong(entries.map(({ name }) => name))
  const count = (field: Field | undefined, max: number) =>
    parsed(yaml, field, (text, name) => readInt(text, name, 1, max, "a count"))
  for (const entry of entries) {
    const { name, line } = entry
    const fields = yaml.fields(entry, ["partitions", "replicationFactor", "configs"])
    const configs = new Map<string, DeclaredConfig>()
    for (const config of yaml.entries(fields.configs)) {
      const items = yaml.items(config).map((item) => yaml.text(item)?.trim())
      const text = withoutExponent(items.join())
      warnings.push(...unitFindings(config.name, text).map((finding) => ({ ...finding, line: config.line })))
      if (config.name === IMPORT_SOURCE)
        yaml.reject(config, `Only a mirror or a restore sets ${IMPORT_SOURCE}. Remove it.`)
      else if (!items.includes(undefined))
        configs.set(config.name, { line: config.line, typed: text, value: toConfigUnit(config.name, text) })
    }
    const partitions = count(fields.partitions, 1_000_000)
    const replicationFactor = count(fields.replicationFactor, 2 ** 15 - 1)
    const problem = topicNameProblem(name) ?? collisions.get(name)
    if (problem !== undefined) yaml.reject(entry, `${problem}.`)
    else topics.set(name, { line, partitions, replicationFactor, configs })
  }
  return topics
}

/** Reads the passwords, and remembers where it has looked. */
class Passwords {
  readonly files = new Set<string>()
  readonly variables = new Set<string>()
  readonly #source: FileSource

  constructor(source: FileSource) {
    this.#source = source
  }

  inFile(name: string, from: string): string {
    const path = this.#source.locate?.(name, from) ?? resolve(dirname(from), name)
    this.files.add(identityOf(path))
    return readPasswordFile(path)
  }

  inVariable(name: string): string {
    const { env } = this.#source
    this.variables.add(name)
    const password = Object.hasOwn(env, name) && env[name]?.replace(/\r?\n?$/, "")
    if (password) return password
    // Anything else may be the password itself.
    const shown = /^[A-Z][A-Z\d_]*$/.test(name) ? name : "that passwordEnv names"
    throw usage(`The variable ${shown} is empty or not set. Set it to the password.`)
  }

  /** Returns undefined if the entry has a mistake. */
  userOf(yaml: YamlReader, entry: Field): DeclaredUser | undefined {
    const { line, file } = entry
    const before = yaml.mistakes.length
    const { passwordFile, passwordEnv } = yaml.fields(entry, ["passwordFile", "passwordEnv"])
    if (passwordFile && passwordEnv) yaml.reject(passwordEnv, "Use only one of passwordFile and passwordEnv.")
    const field = passwordFile ?? passwordEnv
    const name = yaml.text(field)
    if (yaml.mistakes.length > before) return undefined
    if (field === undefined || name === undefined) return { line, value: undefined }
    try {
      return { line, value: passwordFile ? this.inFile(name, file.path) : this.inVariable(name) }
    } catch (error) {
      if (!(error instanceof CliFailure)) throw error
      if (!this.#source.isDryRun) return yaml.reject(field, error.message)
      return { line, value: undefined, unavailable: error.message }
    }
  }
}

function readUsers(yaml: YamlReader, sections: ReadonlyArray<Field>, passwords: Passwords): Declared["users"] {
  const users = new Map<string, DeclaredUser>()
  for (const entry of yaml.joinedEntries(sections)) {
    const user = passwords.userOf(yaml, entry)
    if (user !== undefined) users.set(entry.name, user)
  }
  return users
}

function readAcls(yaml: YamlReader, entry: Field): ReadonlyArray<Written<Acl>> {
  const keys = RESOURCE_KEYS.map(([key]) => key)
  const fields = yaml.fields(entry, ["principal", "operations", ...keys, "prefixed", "host", "deny"])
  const [resource, second] = RESOURCE_KEYS.filter(([key]) =>
    key === "cluster" ? yaml.boolean(fields[key]) : fields[key]
  )
  if (resource === undefined || second !== undefined)
    yaml.reject(entry, `An ACL needs exactly one of ${keys.join(", ")}.`)
  if (fields.principal === undefined) yaml.reject(entry, 'An ACL needs a principal, as in "principal: User:alice".')
  const [key, resourceType] = resource ?? RESOURCE_KEYS[0]
  const items = yaml.items(fields.operations)
  if (items.length === 0) yaml.reject(entry, 'An ACL needs operations, as in "operations: [read]".')
  const operations = items.flatMap((item) =>
    (yaml.text(item)?.split(",") ?? []).flatMap((word) => {
      const code = codeOf(Operation, word.trim())
      if (code !== undefined && code > Operation.ANY) return code
      const names = [Operation.ALL, ...operationsOf(resourceType)].map((one) => cliNameOf(Operation, one))
      return (
        yaml.reject(
          item,
          `"${word}" is not an operation.${didYouMean(word, names) || ` Choose from ${names.join(", ")}.`}`
        ) ?? []
      )
    })
  )
  const [who, host = WILDCARD] = [yaml.text(fields.principal), yaml.text(fields.host)]
  const [prefixed, denies] = [yaml.boolean(fields.prefixed), yaml.boolean(fields.deny)]
  const text = key === "cluster" ? CLUSTER_NAME : yaml.text(fields[key])
  if (who === undefined || text === undefined) return []
  const name = key === "subject" ? SUBJECT_PREFIX + text : text
  const stated = { resourceName: name, patternType: prefixed ? PatternType.PREFIXED : PatternType.LITERAL }
  const acl = {
    resourceType,
    ...(prefixed === undefined ? patternOf(name) : stated),
    principal: fullPrincipal(who),
    host,
    permission: denies ? Permission.DENY : Permission.ALLOW
  }
  return operations.map((operation) => ({ line: entry.line, value: { ...acl, operation } }))
}

function readQuotas(yaml: YamlReader, entries: ReadonlyArray<Field>): Declared["quotas"] {
  const limits = new Map<string, Written<Limit>>()
  for (const entry of entries) {
    const fields = yaml.fields(entry, [...ENTITY_KEYS.flatMap(([, ...keys]) => keys), "limits"])
    const entity = ENTITY_KEYS.flatMap(([type, key, defaultKey]): QuotaEntity => {
      const [name, isDefault] = [yaml.text(fields[key]), yaml.boolean(fields[defaultKey])]
      if (name !== undefined && isDefault) yaml.reject(entry, `Use only one of ${key} and ${defaultKey}.`)
      return name !== undefined || isDefault ? [[type, name ?? null]] : []
    })
    const written = yaml.entries(fields.limits)
    if (written.length === 0) yaml.reject(entry, 'A quota needs limits, as in "limits: { producer_byte_rate: 1MB }".')
    if (entity.length === 0)
      yaml.reject(entry, 'A quota needs a user, a clientId, an ip, or a default such as "defaultUser: true".')
    // The broker checks an address, because Apache Kafka also accepts host names.
    const checked: QuotaEntity = entity.map(([type, name]) => [type, type === "ip" ? null : name])
    for (const field of entity.length === 0 ? [] : written) {
      for (const [key, value] of parsed(yaml, field, (text, name) => limitsOf([`${name}=${text}`], checked))?.value ??
        []) {
        const limit = { entity, key, value }
        const earlier = limits.get(limitKey(limit))
        if (earlier === undefined) limits.set(limitKey(limit), { line: field.line, value: limit })
        else yaml.rejectRepeat(field, "This limit", earlier.line)
      }
    }
  }
  return [...limits.values()]
}

export const emptySection = (name: Section): string => `${name}: ${name === "topics" || name === "users" ? "{}" : "[]"}`

/** Returns the sections of all documents in a file. An empty file may be the output of a program that has failed. */
function sectionsOf(yaml: YamlReader, file: InputFile): ReadonlyArray<Field> {
  const before = yaml.mistakes.length
  const { line, roots } = yaml.read(file)
  const sections = roots.flatMap((root) => Object.values(yaml.fields(root, SECTIONS)))
  if (yaml.mistakes.length === before && sections.length === 0)
    yaml.reject({ line }, `The file is empty. It needs at least one of the sections ${SECTIONS.join(", ")}.`)
  return sections
}

const isTruncatedExport = ({ text }: InputFile): boolean => text.startsWith(EXPORT_START) && !text.includes(EXPORT_END)

const lacksEnd = ({ text }: InputFile): boolean =>
  ![DOCUMENT_END, EXPORT_END].includes(
    text
      .trimEnd()
      .split(/[\r\n]/)
      .at(-1) ?? ""
  )

export function parseStateFile({ name, files, skipped, empty }: Inputs, source: FileSource): StateFile {
  const sources = new SourceMap(name)
  const yaml = new YamlReader(sources)
  const all = files.flatMap((file) => sectionsOf(yaml, file))
  const [topics, users, acls, quotas] = SECTIONS.map((section) => {
    const fields = all.filter((field) => field.name === section)
    for (const field of fields.filter(({ node }) => isEmpty(node)))
      yaml.reject(
        field,
        `${section} has no entries. Remove the line, or write "${emptySection(section)}" if there should be none.`
      )
    const filled = fields.filter(({ node }) => !isEmpty(node))
    return filled.length > 0 ? filled : undefined
  })
  const itemsOf = (fields: ReadonlyArray<Field>): ReadonlyArray<Field> => fields.flatMap((field) => yaml.items(field))
  const warnings: Array<Remark> = []
  const passwords = new Passwords(source)
  const declared = {
    topics: topics && readTopics(yaml, topics, warnings),
    users: users && readUsers(yaml, users, passwords),
    acls: acls && itemsOf(acls).flatMap((entry) => readAcls(yaml, entry)),
    quotas: quotas && readQuotas(yaml, itemsOf(quotas))
  }
  const gaps = [
    ...files
      .filter(isTruncatedExport)
      .map(({ path }) => applyFinding("warning", { _tag: "export-truncated", path, missingLine: EXPORT_END })),
    ...skipped
      .filter((path) => !passwords.files.has(identityOf(resolve(path))))
      .map((path) => applyFinding("notice", { _tag: "file-skipped", path })),
    ...empty.map((path) => applyFinding("notice", { _tag: "directory-empty", path }))
  ]
  const mayBeCut = files.some((file) => file.path === STDIN_PATH && lacksEnd(file))
  return { sources, declared, mistakes: yaml.mistakes, warnings, gaps, mayBeCut, variables: [...passwords.variables] }
}

export const readStateFile = (source: FileSource): StateFile =>
  parseStateFile(readInputs(source.paths, source.stdin), source)
