/** The environment in which `run` starts its command. */

import { statSync } from "node:fs"
import { parseEnv } from "node:util"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import type { Env } from "@chronik-effect/platform/input/Values.ts"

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
