/** Reads the services of Docker Compose files. This module knows nothing about Kafka. */
import { dirname, join, posix, resolve } from "node:path"
import { type Env, readInt } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { isNode, isScalar, parseDocument, visit } from "yaml"
import { exists, expandHome, readFile, type SourceInput } from "../../settings/Environment.ts"
import { interpolate, parseEnvFile } from "./Interpolation.ts"

export interface Service {
  readonly name: string
  /** The image's name, without its owner and tag. */
  readonly image: string
  /** The entry point and the command. */
  readonly command: string
  readonly env: Env
  /** A host port of 0 means any free port. */
  readonly ports: ReadonlyArray<{ readonly host: number; readonly container: number }>
  readonly usesHostNetwork: boolean
  /** Host paths by container path. Named volumes are left out. */
  readonly mounts: ReadonlyMap<string, string>
  /** Whether the service has no profile, or one in COMPOSE_PROFILES. */
  readonly isActive: boolean
  /** The variables that the service uses and that have no value. */
  readonly unset: ReadonlySet<string>
  /** They matter only if the service is started. */
  readonly problems: ReadonlyArray<string>
}

type Mapping = Readonly<Record<string, unknown>>

/** One definition of a service. Later definitions add to earlier ones. */
interface Definition {
  readonly fields: Mapping
  readonly file: Mapping
  /** Where relative paths start. */
  readonly folder: string
}

const NESTING_MAX = 16
/** Marks a key whose value replaces earlier definitions. */
const REPLACES = "!"

const mappingOf = (value: unknown): Mapping => (typeof value === "object" && value !== null ? (value as Mapping) : {})
const itemsOf = (value: unknown): ReadonlyArray<unknown> => [value ?? []].flat()
/** Expands a short form, which gives only the value of `key`. */
const longForm = (value: unknown, key: string): Mapping =>
  typeof value === "string" ? { [key]: value } : mappingOf(value)

function parseFile(path: string, input: SourceInput, depth: number): Mapping {
  if (depth > NESTING_MAX) throw usage(`The Compose file ${path} includes or extends itself. Remove the cycle.`)
  // This schema keeps numbers as they are written.
  const options = { schema: "failsafe", customTags: ["null" as const], merge: true, uniqueKeys: false }
  const text = readFile(path, input, "Compose").replace(/\r\n?/g, "\n")
  const document = parseDocument(text, { ...options, logLevel: "error" })
  visit(document, {
    Pair: (_, pair) => {
      const tag = isNode(pair.value) ? pair.value.tag : undefined
      if (isScalar(pair.key) && (tag === "!reset" || tag === "!override")) pair.key.value += REPLACES
      if (tag === "!reset") pair.value = null
    }
  })
  try {
    if (document.errors.length > 0) throw document.errors[0]
    return mappingOf(document.toJS({ maxAliasCount: 100_000 }))
  } catch (error) {
    // The further lines quote the file, which may hold a password.
    throw usage(`The Compose file ${path} is not valid YAML: ${(error as Error).message.split(/:?\n/)[0]}.`)
  }
}

/** The oldest format has its services at the top level. */
const servicesIn = (file: Mapping): Mapping => mappingOf(file.services ?? ("include" in file ? {} : file))

const pathOf = (value: unknown, folder: string, { env }: SourceInput): string =>
  resolve(folder, expandHome(interpolate(String(value), env, new Set()), env))

function withBases(name: string, file: Mapping, folder: string, input: SourceInput, depth: number): Array<Definition> {
  if (depth > NESTING_MAX) throw usage(`The service ${name} extends itself. Remove the cycle.`)
  if (!(name in servicesIn(file))) throw usage(`A service extends ${name}, which does not exist. Correct the name.`)
  const own = { fields: mappingOf(servicesIn(file)[name]), file, folder }
  const base = longForm(own.fields.extends, "service")
  if (base.service === undefined) return [own]
  const path = base.file === undefined ? undefined : pathOf(base.file, folder, input)
  const baseFile = path === undefined ? file : parseFile(path, input, depth)
  return [...withBases(String(base.service), baseFile, path ? dirname(path) : folder, input, depth + 1), own]
}

function definitionsIn(path: string, folder: string, input: SourceInput, depth = 0): Array<[string, Definition]> {
  const file = parseFile(path, input, depth)
  const included = itemsOf(file.include)
    .flatMap((one) => itemsOf(longForm(one, "path").path))
    .map((one) => pathOf(one, folder, input))
  return [
    ...included.flatMap((one) => definitionsIn(one, dirname(one), input, depth + 1)),
    ...Object.keys(servicesIn(file)).flatMap((name) =>
      withBases(name, file, folder, input, 0).map((one): [string, Definition] => [name, one])
    )
  ]
}

/** Parses `[[ADDRESS:]HOST:]CONTAINER[/PROTOCOL]`, where both ports may be ranges. */
function portsOf(text: string): Service["ports"] {
  if (text.endsWith("/udp")) return []
  const [container = "", host = ""] = text.split("/")[0]!.split(":").reverse()
  const range = (part: string) =>
    part.split("-").map((one) => readInt(one, `Each part of ${text}`, 0, 65_535, "a port"))
  const [[first = 0, last = first], [start = 0]] = [range(container), range(host || "0")]
  return Array.from({ length: last - first + 1 }, (_, i) => ({ host: start && start + i, container: first + i }))
}

function serviceOf(name: string, definitions: ReadonlyArray<Definition>, input: SourceInput): Service {
  const unset = new Set<string>()
  const problems: Array<string> = []
  const text = (value: unknown): string => interpolate(String(value ?? ""), input.env, unset)
  /** Reads every item of a field. Without `merges`, only the last definition of the field counts. */
  const read = <A>(key: string, each: (item: unknown, from: Definition) => ReadonlyArray<A>, merges = true) => {
    const start = definitions.findLastIndex(({ fields }) => key + REPLACES in fields || (!merges && key in fields))
    return definitions.slice(Math.max(0, start)).flatMap((from) =>
      itemsOf(from.fields[key + REPLACES] ?? from.fields[key]).flatMap((item) => {
        try {
          return each(item, from)
        } catch (error) {
          if (!(error instanceof CliFailure)) throw error
          // Only the name of an image matters, and a service is also recognized without it.
          if (key !== "image") problems.push(`In "${key}" of the service ${name}: ${error.message}`)
          return []
        }
      })
    )
  }
  const words = (key: string): Array<string> => read(key, (item) => [text(item)], false)
  const image = /([^/:@]*)[^/]*$/.exec(words("image").join())![1]!
  unset.clear()
  const fromFiles = read("env_file", (item, { folder }) => {
    const { path, required } = longForm(item, "path")
    const file = pathOf(path, folder, input)
    if (required === "false" && !exists(file, input)) return []
    return Object.entries(parseEnvFile(readFile(file, input, "environment"), input.env, unset))
  })
  const variables = read<readonly [string, string | undefined]>("environment", (item) => {
    if (typeof item !== "string") {
      const entries = Object.entries(mappingOf(item))
      return entries.map(([key, value]) => [key.replace(REPLACES, ""), value === null ? input.env[key] : text(value)])
    }
    const [key = "", value = input.env[key]] = text(item).split(/=(.*)/s)
    return [[key.trim(), value]]
  })
  const volumes = read("volumes", (item, { folder }) => {
    const { type, source, target } = mappingOf(item)
    const [from = "", to] = typeof item === "string" ? text(item).split(/(?<!^\w):/) : [text(source), text(target)]
    if (to === undefined || !(type === "bind" || /^([.~/\\]|\w:)/.test(from))) return []
    return [[posix.resolve("/", to), resolve(folder, expandHome(from, input.env))] as const]
  })
  const files = (key: string, root: string) =>
    read(key, (item, { file, folder }) => {
      const { source, target = source } = longForm(item, "source")
      const path = mappingOf(mappingOf(file[key])[text(source)]).file
      return path === undefined ? [] : [[posix.resolve(root, text(target)), pathOf(path, folder, input)] as const]
    })
  const profiles = words("profiles")
  return {
    ...{ name, image, unset, problems },
    command: [...words("entrypoint"), ...words("command")].join(" "),
    env: Object.fromEntries([...fromFiles, ...variables]),
    ports: read("ports", (item) => {
      const { published, target, protocol } = mappingOf(item)
      return portsOf(typeof item === "string" ? text(item) : `${text(published)}:${text(target)}/${text(protocol)}`)
    }),
    usesHostNetwork: words("network_mode")[0] === "host",
    mounts: new Map([...volumes, ...files("secrets", "/run/secrets"), ...files("configs", "/")]),
    isActive: profiles.length === 0 || profiles.some((one) => input.env.COMPOSE_PROFILES?.split(",").includes(one))
  }
}

/** Merges the files as `docker compose -f FILE -f FILE` does. */
export function readServices(paths: ReadonlyArray<string>, given: SourceInput): ReadonlyArray<Service> {
  const folder = dirname(resolve(paths[0]!))
  const dotEnv = join(folder, ".env")
  // A folder of that name is a Python environment.
  const hasFile = exists(dotEnv, given) && !exists(join(dotEnv, "pyvenv.cfg"), given)
  const defaults = hasFile ? parseEnvFile(readFile(dotEnv, given, "environment"), given.env, new Set()) : {}
  const input = { ...given, env: { ...defaults, ...given.env } }
  const services = new Map<string, ReadonlyArray<Definition>>()
  for (const [name, definition] of paths.flatMap((path) => definitionsIn(resolve(path), folder, input))) {
    services.set(name, [...(services.get(name) ?? []), definition])
  }
  return Array.from(services, ([name, definitions]) => serviceOf(name, definitions, input))
}

/** Returns the host's ports for a port of the container. */
export const publishedPorts = ({ ports, usesHostNetwork }: Service, port: number): ReadonlyArray<number> =>
  usesHostNetwork ? [port] : [...new Set(ports.filter(({ container }) => container === port).map(({ host }) => host))]

/** Returns the host's path for a path in the container, if it is mounted. */
export function hostPath({ mounts }: Service, path: string): string | undefined {
  const inside = posix.resolve("/", path)
  const target = [...mounts.keys()].sort().findLast((one) => `${inside}/`.startsWith(`${one}/`))
  return target === undefined ? undefined : join(mounts.get(target)!, inside.slice(target.length))
}
