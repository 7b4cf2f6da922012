/** The environment in which `run` starts its command. */

import { statSync } from "node:fs"
import { parseEnv } from "node:util"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import type { Env } from "@chronik-effect/platform/input/Values.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"

export interface Addresses {
  /** One `host:port` per node. */
  readonly brokers: ReadonlyArray<string>
  readonly admin: string
  readonly adminKey?: string | undefined
  readonly registry?: string | undefined
}

/** Quarkus and Micronaut read KAFKA_BOOTSTRAP_SERVERS. */
const LISTS = [
  "KAFKA_BROKERS",
  "KAFKA_BOOTSTRAP_SERVERS",
  "BOOTSTRAP_SERVERS",
  "SPRING_KAFKA_BOOTSTRAP_SERVERS",
  "CHRONIK_BOOTSTRAP_SERVER"
]
/** Programs do not split these at commas. */
const SINGLES = ["KAFKA_BROKER", "KAFKA_BOOTSTRAP_SERVER", "KAFKA_URL"]
const REGISTRIES = ["SCHEMA_REGISTRY_URL", "KAFKA_SCHEMA_REGISTRY_URL", "CHRONIK_SCHEMA_REGISTRY_URL"]

const ADDRESS_NAME =
  /(KAFKA|REDPANDA|SCHEMA_?REGISTRY)(.*(BROKER|SERVER|HOST(_?NAME)?|UR[LI]|ADDR(ESS(ES)?)?|ENDPOINT|SEED|BOOTSTRAP|CONNECT(ION)?)S?(_?LIST|_?STRING)?)?$|BOOTSTRAP_?SERVERS?$|BROKER(S|_LIST)$/i
const NO_ADDRESS = /^(\d*|true|false|yes|no|on|off)$/i
/** The names of `ADDRESS_NAME` that can only mean a broker, and not ZooKeeper, a registry or another service. */
const BROKER_NAME =
  /(KAFKA|REDPANDA)(_?(URL|HOST|ADDR(ESS(ES)?)?|SERVER)|.*(BROKER|SEED|BOOTSTRAP)(_?(URL|HOST|ADDR(ESS(ES)?)?))?)S?(_?LIST)?$|BOOTSTRAP_?SERVERS?$/i
const BROKER_ADDRESS = /^(?:[\w+]+:\/\/)?(?:.*@)?([\w.-]+|\[[\da-f:]+\]):\d+\/?$/i
const THIS_HOST = /^((.+\.)?localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1?\]|host\.(docker|containers)\.internal)$/i

const portOf = (address: string): string => address.slice(address.lastIndexOf(":") + 1)

type EnvFile = readonly [path: string, variables: Env]

/** Reads the files from which test runners and frameworks load further variables. */
export const readEnvFiles = (): ReadonlyArray<EnvFile> =>
  [".env", ".env.local", ".env.test", ".env.test.local"].flatMap((path): Array<EnvFile> => {
    try {
      // A password manager may provide a named pipe, which only the command should read.
      return statSync(path).isFile() ? [[path, parseEnv(readWholeFile(path).toString("utf8").trimStart())]] : []
    } catch {
      // The command cannot read the file either.
      return []
    }
  })

/**
 * Fails if the command would get a variable that names a broker on another host. A variable of the environment overrides
 * those of the files, and a later file an earlier one. With a Compose file, a name without a domain is a container.
 */
export function rejectOtherBrokers(inherited: Env, files: ReadonlyArray<EnvFile>, hasCompose: boolean): void {
  const replaced = [...LISTS, ...SINGLES, ...(inherited.KAFKA_HOST || inherited.KAFKA_PORT ? ["KAFKA_HOST"] : [])]
  const isElsewhere = (address: string): boolean => {
    const host = BROKER_ADDRESS.exec(address.trim())?.[1]
    return host !== undefined && !THIS_HOST.test(host) && !(hasCompose && /^[\w-]+$/.test(host))
  }
  const variables = new Map<string, { readonly text: string; readonly label: string }>()
  for (const [path, env] of [...files, [undefined, inherited] as const]) {
    for (const [name, text] of Object.entries(env)) {
      if (text !== undefined) variables.set(name, { text, label: path === undefined ? name : `${name} in ${path}` })
    }
  }
  const found = [...variables].filter(
    ([name, { text }]) =>
      BROKER_NAME.test(name) &&
      !replaced.includes(name) &&
      !name.startsWith("npm_") &&
      text.split(",").some(isElsewhere)
  )
  if (found.length === 0) return
  throw usage(
    `The command was not started, because it could write to a broker on another host through these variables: ` +
      `${found.map(([, { label }]) => label).join(", ")}. Set them to a port that you fix with --kafka-port, as in ` +
      `${found[0]![0]}=localhost:19092, or to an empty value. The environment overrides a file.`
  )
}

/** Returns the variables, and warnings about inherited ones. The warnings show no values, which may hold passwords. */
export function commandEnv(
  inherited: Env,
  { brokers, admin, adminKey, registry }: Addresses,
  fixedPorts: ReadonlyArray<number>,
  files: ReadonlyArray<EnvFile> = []
): { readonly env: NodeJS.ProcessEnv; readonly warnings: ReadonlyArray<string> } {
  const first = brokers[0]!
  const own: NodeJS.ProcessEnv = {
    CHRONIK_ADMIN: admin,
    CHRONIK_ADMIN_KEY: adminKey,
    CHRONIK_ADMIN_KEY_FILE: undefined
  }
  for (const name of LISTS) own[name] = brokers.join()
  for (const name of SINGLES) own[name] = first
  if (registry !== undefined) for (const name of REGISTRIES) own[name] = registry
  // Some programs expect a port in KAFKA_HOST and others do not, so only an existing value tells which form is right.
  if (inherited.KAFKA_HOST || inherited.KAFKA_PORT) {
    own.KAFKA_HOST = /:\d+$/.test(inherited.KAFKA_HOST ?? "") ? first : first.replace(/:\d+$/, "")
    own.KAFKA_PORT = portOf(first)
  }
  const isOurs = (address: string): boolean =>
    fixedPorts.includes(Number(/^(?:\w+:\/\/)?(?:localhost|127\.0\.0\.1):(\d+)\/?$/.exec(address.trim())?.[1]))
  const differing = (env: Env): ReadonlyArray<string> =>
    Object.keys(env).filter((name) => env[name] && env[name] !== own[name] && !env[name].split(",").every(isOurs))
  const addressesIn = (env: Env): ReadonlyArray<string> =>
    differing(env).filter(
      (name) => !(name in own) && !name.startsWith("npm_") && ADDRESS_NAME.test(name) && !NO_ADDRESS.test(env[name]!)
    )
  const replaced = differing(inherited).filter((name) => name in own)
  const kept = [
    ...addressesIn(inherited),
    ...files.flatMap(([path, env]) =>
      addressesIn(env).flatMap((name) => (name in inherited ? [] : `${name} in ${path}`))
    )
  ]
  const warnings: Array<string> = []
  if (replaced.length > 0) warnings.push(`These variables are replaced for the command: ${replaced.join(", ")}.`)
  if (kept.length > 0) {
    warnings.push(
      `These variables may point the command at another broker or registry: ${kept.join(", ")}. Unset them, or ` +
        "set them to a port that you fix with --kafka-port or --schema-registry-port."
    )
  }
  return { env: { ...inherited, ...own }, warnings }
}
