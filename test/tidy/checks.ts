/**
 * The code conventions that can be checked automatically. Each check maps sources to messages that describe violations.
 */
import { builtinModules } from "node:module"
import { posix } from "node:path"
import {
  BANNED_WORDS,
  CLI_MAY_IMPORT,
  CLI_ROOT,
  CLI_SERVER_ENTRY,
  CLIENT_ROOT,
  CONTRACT_EFFECT_MODULES,
  CONTRACT_FOLDERS,
  CORE_ROOT,
  FUNCTION_LINES_MAX,
  LAYER_EXCEPTIONS,
  LAYERS,
  LINES_MAX,
  LONG_FILES,
  LONG_FUNCTIONS,
  NODE_FOLDERS,
  type Place,
  PURE_EFFECT_MODULES,
  QUEUE_ROOT,
  SCHEMAS_ROOT,
  SERVER_ROOT,
  SLEEPERS
} from "./Layers.ts"
import type { Import, Source } from "./Source.ts"

export type Problems = ReadonlyArray<string>

export const within = (path: string, folder: string): boolean => path === folder || path.startsWith(`${folder}/`)
export const where = (source: Source, line: number): string => `${source.path}:${line}`

export const placeOf = (path: string): Place | undefined => LAYERS.find((place) => within(path, place.path))

const PACKAGES: ReadonlyMap<string, string> = new Map([
  ["@chronik-effect/core/", `${CORE_ROOT}/`],
  ["@chronik-effect/schemas/", `${SCHEMAS_ROOT}/`],
  ["@chronik-effect/client/", `${CLIENT_ROOT}/`],
  ["@chronik-effect/queue/", `${QUEUE_ROOT}/`],
  ["@chronik-effect/server/", `${SERVER_ROOT}/`],
  ["chronik-effect/", `${CLI_ROOT}/`]
])

/** Returns the repository file that a specifier refers to, or undefined for other packages. */
export function resolve(from: string, specifier: string): string | undefined {
  if (specifier.startsWith(".")) return posix.join(posix.dirname(from), specifier)
  for (const [prefix, root] of PACKAGES) if (specifier.startsWith(prefix)) return root + specifier.slice(prefix.length)
  return undefined
}

/** A folder may import only from its own layer and lower layers. */
export function layerProblems(sources: ReadonlyArray<Source>): Problems {
  const problems: Array<string> = []
  for (const source of sources) {
    const own = placeOf(source.path)
    if (own === undefined) {
      problems.push(`${source.path} has no layer: add its folder to test/tidy/Layers.ts.`)
      continue
    }
    for (const found of source.imports) {
      if (found.kind === "dynamic" && found.specifier === "") {
        problems.push(`${where(source, found.line)} imports a computed name, which cannot be checked. Use a literal.`)
        continue
      }
      const target = resolve(source.path, found.specifier)
      if (target === undefined || target.endsWith("package.json")) continue
      const place = placeOf(target)
      if (place === undefined) problems.push(`${where(source, found.line)} imports ${target}, which has no layer.`)
      else if (place.layer > own.layer && !LAYER_EXCEPTIONS.has(`${source.path} → ${target}`)) {
        problems.push(
          `${where(source, found.line)} (layer ${own.layer}) imports ${target} (layer ${place.layer}): to call a higher layer, define a port.`
        )
      }
    }
  }
  return problems
}

/** Two folders in the same layer must not import each other. */
export function circleProblems(sources: ReadonlyArray<Source>): Problems {
  const edges = new Map<string, Map<string, string>>()
  for (const source of sources) {
    const own = placeOf(source.path)
    for (const found of source.imports) {
      const target = resolve(source.path, found.specifier)
      const place = target === undefined ? undefined : placeOf(target)
      if (own === undefined || place === undefined || place.path === own.path || place.layer !== own.layer) continue
      const out = edges.get(own.path) ?? new Map<string, string>()
      if (!out.has(place.path)) out.set(place.path, where(source, found.line))
      edges.set(own.path, out)
    }
  }
  const problems: Array<string> = []
  for (const [from, out] of edges) {
    for (const [to, line] of out) {
      const back = edges.get(to)?.get(from)
      if (back !== undefined && from < to) problems.push(`${from} and ${to} import each other: ${line} and ${back}.`)
    }
  }
  return problems
}

const IMPURE_MENTIONS =
  /^(Date\.now|new Date|Math\.random|performance\.\w+|process\.\w+|process|setTimeout|setInterval|setImmediate|queueMicrotask|crypto\.\w+|globalThis\.crypto\.\w+|Buffer\.\w+|console\.\w+|fetch)$/

const isBuiltin = (specifier: string): boolean =>
  specifier.startsWith("node:") || builtinModules.includes(specifier.split("/")[0]!)

/**
 * Returns the `effect` modules that an import uses: the imported names for the barrel, or the module of a deep path.
 */
function effectNames(found: Import): ReadonlyArray<string> {
  if (found.specifier === "effect") return found.names
  return found.specifier.startsWith("effect/") ? [found.specifier.slice("effect/".length).split("/").at(-1)!] : []
}

/** `packages/core` and `packages/schemas` are pure: no I/O, clock, randomness or effects. */
export function purityProblems(sources: ReadonlyArray<Source>): Problems {
  const problems: Array<string> = []
  for (const source of sources.filter(({ path }) => within(path, CORE_ROOT) || within(path, SCHEMAS_ROOT))) {
    const contract = CONTRACT_FOLDERS.some((folder) => within(source.path, folder))
    for (const found of source.imports) {
      if (isBuiltin(found.specifier) || found.specifier.startsWith("@effect/platform")) {
        problems.push(`${where(source, found.line)} imports ${found.specifier}: core must not do I/O.`)
      }
      for (const name of effectNames(found)) {
        const allowed = PURE_EFFECT_MODULES.has(name) || (contract && CONTRACT_EFFECT_MODULES.has(name))
        if (!allowed)
          problems.push(`${where(source, found.line)} imports ${name} from effect: core may use only its data modules.`)
      }
    }
    for (const mention of source.mentions) {
      if (!IMPURE_MENTIONS.test(mention.name)) continue
      problems.push(
        `${where(source, mention.line)} uses ${mention.name}: core must take time and randomness as arguments.`
      )
    }
  }
  return problems
}

/** Node's modules and platform-node are imported in io and in the command line only. */
export function nodeProblems(sources: ReadonlyArray<Source>): Problems {
  const problems: Array<string> = []
  for (const source of sources.filter((one) => !NODE_FOLDERS.some((folder) => within(one.path, folder)))) {
    for (const found of source.imports) {
      if (!isBuiltin(found.specifier) && !found.specifier.startsWith("@effect/platform-node")) continue
      problems.push(
        `${where(source, found.line)} imports ${found.specifier}: only the io folders and the command line may.`
      )
    }
  }
  return problems
}

const RUNTIME_MENTIONS =
  /^(Date\.now|new Date|Math\.random|performance\.\w+|process\.(nextTick|hrtime)|setTimeout|setInterval|setImmediate|queueMicrotask|crypto\.\w+|globalThis\.crypto\.\w+)$/

/** Time, randomness and scheduling come through ports, so that a simulation can control them. */
export function runtimeProblems(sources: ReadonlyArray<Source>): Problems {
  return sources
    .filter((one) =>
      [CLIENT_ROOT, SERVER_ROOT, ...["topics", "mover", "letters"].map((name) => `${QUEUE_ROOT}/${name}`)].some(
        (root) => within(one.path, root) && !within(one.path, `${root}/io`)
      )
    )
    .flatMap((source) =>
      source.mentions
        .filter(({ name }) => RUNTIME_MENTIONS.test(name))
        .map(({ name, line }) => `${where(source, line)} uses ${name}: use Effect's services or server/src/io instead.`)
    )
}

/** The command line may import the client. Only `serve` and `testing` load the broker. */
export function cliProblems(sources: ReadonlyArray<Source>): Problems {
  const problems: Array<string> = []
  for (const source of sources.filter((one) => within(one.path, CLI_ROOT))) {
    for (const found of source.imports) {
      const target = resolve(source.path, found.specifier)
      if (target === undefined || !within(target, SERVER_ROOT)) continue
      if (CLI_MAY_IMPORT.some((allowed) => within(target, allowed))) continue
      const entry = [...CLI_SERVER_ENTRY].find(([path]) => within(source.path, path))?.[1]
      if (entry !== undefined && (entry === found.kind || found.kind === "type")) continue
      problems.push(`${where(source, found.line)} imports ${target}: only serve and testing may load the broker.`)
    }
  }
  return problems
}

export function sizeProblems(sources: ReadonlyArray<Source>): Problems {
  return sources
    .filter((source) => source.lines > LINES_MAX && !LONG_FILES.has(source.path))
    .map((source) => `${source.path} has ${source.lines} lines, but the limit is ${LINES_MAX}. Split it.`)
}

/** Splits a file name into words: `fetchHelper.test.ts` → fetch, helper, test. */
const wordsOf = (path: string): ReadonlyArray<string> =>
  posix
    .basename(path, ".ts")
    .replace(/([a-z0-9])([A-Z])/g, "$1 $2")
    .split(/[^A-Za-z0-9]+/)
    .map((word) => word.toLowerCase())

export function nameProblems(paths: ReadonlyArray<string>): Problems {
  return paths.flatMap((path) => {
    const banned = wordsOf(path).find((word) => BANNED_WORDS.has(word))
    return banned === undefined ? [] : [`${path} has "${banned}" in its name. Name the file after its content.`]
  })
}

/** Limits the length of functions outside test files. The bodies of `describe` and `it` may be long. */
export function functionProblems(sources: ReadonlyArray<Source>): Problems {
  return sources
    .filter((source) => !source.path.endsWith(".test.ts"))
    .flatMap((source) =>
      source.functions
        .filter((one) => one.lines > FUNCTION_LINES_MAX && !LONG_FUNCTIONS.has(`${source.path}#${one.name}`))
        .map(
          (one) =>
            `${where(source, one.line)} ${one.name} has ${one.lines} lines, but the limit is ${FUNCTION_LINES_MAX}.`
        )
    )
}

/** A handler is named after its API: the same number and name as the message module. */
export function handlerProblems(handlers: ReadonlyArray<string>, messages: ReadonlyArray<string>): Problems {
  const known = new Map(messages.map((path) => [posix.basename(path).slice(0, 2), posix.basename(path)]))
  return handlers
    .filter((path) => /^\d/.test(posix.basename(path)))
    .flatMap((path) => {
      const name = posix.basename(path)
      const message = known.get(name.slice(0, 2))
      if (message === name) return []
      return [
        `${path} must be named after its message module: ${message ?? `none has the API key ${name.slice(0, 2)}`}.`
      ]
    })
}

/** An allow-list entry that is no longer needed would hide the next violation. */
export function staleExceptions(sources: ReadonlyArray<Source>): Problems {
  const problems: Array<string> = []
  const longFunctions = new Set(
    sources.flatMap((source) =>
      source.functions.filter((one) => one.lines > FUNCTION_LINES_MAX).map((one) => `${source.path}#${one.name}`)
    )
  )
  for (const key of LONG_FUNCTIONS.keys())
    if (!longFunctions.has(key)) problems.push(`LONG_FUNCTIONS: ${key} is not long.`)
  const longFiles = new Set(sources.filter((source) => source.lines > LINES_MAX).map((source) => source.path))
  for (const key of LONG_FILES.keys()) if (!longFiles.has(key)) problems.push(`LONG_FILES: ${key} is not long.`)
  const crossings = new Set(
    sources.flatMap((source) => source.imports.map((one) => `${source.path} → ${resolve(source.path, one.specifier)}`))
  )
  for (const key of LAYER_EXCEPTIONS.keys())
    if (!crossings.has(key)) problems.push(`LAYER_EXCEPTIONS: ${key} does not exist.`)
  return problems
}

const SLEEP: ReadonlySet<string> = new Set([
  "Effect.sleep",
  "afterMillis",
  "setTimeout",
  "setInterval",
  "socket.setTimeout"
])

/** A sleep in the server is presumed to be polling, so each file that has one must be listed with its reason. */
export function sleepProblems(sources: ReadonlyArray<Source>): Problems {
  const server = sources.filter((source) =>
    [CORE_ROOT, CLIENT_ROOT, QUEUE_ROOT, SERVER_ROOT].some((root) => within(source.path, root))
  )
  const sleeping = server.filter((source) => source.mentions.some(({ name }) => SLEEP.has(name)))
  const unnamed = sleeping.filter((source) => !SLEEPERS.has(source.path))
  return unnamed.map(
    (source) => `${source.path} sleeps. Wait for an event, or list the file with its reason in test/tidy/Layers.ts.`
  )
}
