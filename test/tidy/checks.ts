/**
 * The code conventions that can be checked automatically. Each check maps sources to messages that describe violations.
 */
import { builtinModules } from "node:module"
import { posix } from "node:path"
import {
  BANNED_WORDS,
  BROKER_PACKAGES,
  CLI_MAY_IMPORT,
  CLI_SERVER_ENTRY,
  CONSOLE_BUILD,
  CONTRACT_EFFECT_MODULES,
  CONTRACT_FOLDERS,
  FRONT_ENDS,
  FUNCTION_LINES_MAX,
  IO_FOLDERS,
  inSource,
  LAYERS,
  LINES_MAX,
  LONG_FILES,
  LONG_FUNCTIONS,
  type Place,
  PURE_EFFECT_MODULES,
  PURE_FOLDERS
} from "./Layers.ts"
import type { Import, Source } from "./Source.ts"

export type Problems = ReadonlyArray<string>

export const within = (path: string, folder: string): boolean => path === folder || path.startsWith(`${folder}/`)
export const where = (source: Source, line: number): string => `${source.path}:${line}`

export const placeOf = (path: string): Place | undefined => LAYERS.find((place) => within(path, place.path))

export const withinAny = (path: string, folders: ReadonlyArray<string>): boolean =>
  folders.some((folder) => within(path, folder))

const SCOPE = "@chronik-effect/"

/** Returns the repository file that a specifier refers to, or undefined for other packages. */
export function resolve(from: string, specifier: string): string | undefined {
  if (specifier.startsWith(".")) return posix.join(posix.dirname(from), specifier)
  if (specifier.startsWith(SCOPE)) return inSource(specifier.slice(SCOPE.length))
  return within(specifier, "chronik-effect") ? inSource("cli/exports") : undefined
}

export type FileImport = Import & { readonly target: string }

/** Returns the imports of repository files, each with its target. */
export const importsOf = (source: Source): ReadonlyArray<FileImport> =>
  source.imports.flatMap((found) => {
    const target = resolve(source.path, found.specifier)
    return target === undefined || target === CONSOLE_BUILD || target.endsWith("package.json")
      ? []
      : [{ ...found, target }]
  })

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
      }
    }
    for (const found of importsOf(source)) {
      const { target } = found
      const place = placeOf(target)
      if (place === undefined) problems.push(`${where(source, found.line)} imports ${target}, which has no layer.`)
      else if (place.layer > own.layer) {
        problems.push(
          `${where(source, found.line)} (layer ${own.layer}) imports ${target} (layer ${place.layer}): to call a higher layer, define a port.`
        )
      }
    }
  }
  return problems
}

/** The folder of a command is complete. What two commands share belongs in a lower layer. */
export function commandProblems(sources: ReadonlyArray<Source>): Problems {
  const paths = new Set(sources.map(({ path }) => path))
  const commands = inSource("cli/commands")
  return sources
    .filter(({ path }) => within(path, commands))
    .flatMap((source) => {
      const folder = posix.dirname(source.path)
      if (!paths.has(`${folder}/Definition.ts`)) return [`${source.path} has no Definition.ts beside it.`]
      return importsOf(source)
        .filter(({ target }) => within(target, commands) && !within(target, folder))
        .map(({ target, line }) => `${where(source, line)} imports ${target}, which belongs to another command.`)
    })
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
  for (const source of sources.filter(({ path }) => withinAny(path, PURE_FOLDERS))) {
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

/** Node's modules and platform-node are imported in the io folders and in the front ends only. */
export function nodeProblems(sources: ReadonlyArray<Source>): Problems {
  const problems: Array<string> = []
  for (const source of sources.filter((one) => !withinAny(one.path, [...IO_FOLDERS, ...FRONT_ENDS]))) {
    for (const found of source.imports) {
      if (!isBuiltin(found.specifier) && !found.specifier.startsWith("@effect/platform-node")) continue
      problems.push(
        `${where(source, found.line)} imports ${found.specifier}: only the io folders and the front ends may.`
      )
    }
  }
  return problems
}

const RUNTIME_MENTIONS =
  /^(Date\.now|new Date|Math\.random|performance\.\w+|process\.(nextTick|hrtime)|setTimeout|setInterval|setImmediate|queueMicrotask|crypto\.\w+|globalThis\.crypto\.\w+)$/

/** The queue's simulations run its state machines without these shells. */
const REAL_TIME = ["console", "queue/index.ts", "queue/sender", "queue/worker"].map(inSource)

/** Time, randomness and scheduling come through ports, so that a simulation can control them. */
export function runtimeProblems(sources: ReadonlyArray<Source>): Problems {
  return sources
    .filter(({ path }) => !withinAny(path, [...IO_FOLDERS, ...FRONT_ENDS, ...REAL_TIME]))
    .flatMap((source) =>
      source.mentions
        .filter(({ name }) => RUNTIME_MENTIONS.test(name))
        .map(({ name, line }) => `${where(source, line)} uses ${name}: use Effect's services or server/src/io instead.`)
    )
}

/** The code that stamps what coordinators, share groups and producers store. */
const STAMPING = ["coordinator", "share/DeadLetters.ts", "handlers/produce", "admin/handlers/ProduceHandlers.ts"].map(
  (path) => inSource(`server/${path}`)
)

/** Stored times come from `WallClock`. A clock that is built from a start time drifts away from the wall clock. */
export function stampProblems(sources: ReadonlyArray<Source>): Problems {
  return sources.flatMap((source) => {
    const banned = withinAny(source.path, STAMPING) ? /\.(timeOrigin$|currentTime)/ : /\.timeOrigin$/
    return source.mentions
      .filter(({ name }) => banned.test(name))
      .map(({ name, line }) => `${where(source, line)} uses ${name}: take the time to store from WallClock.`)
  })
}

/** The command line may import the client. Only `serve` and `testing` load the broker. */
export function cliProblems(sources: ReadonlyArray<Source>): Problems {
  const problems: Array<string> = []
  for (const source of sources.filter((one) => within(one.path, inSource("cli")))) {
    for (const found of source.imports) {
      const target = resolve(source.path, found.specifier)
      if (target === undefined || !withinAny(target, BROKER_PACKAGES)) continue
      if (within(target, CLI_MAY_IMPORT) || (found.kind === "type" && within(target, inSource("testkit/api")))) continue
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
  return problems
}
