/**
 * Kafka's config providers (KIP-421), which resolve `${env:NAME}`, `${file:/path.properties:key}` and
 * `${directory:/path:file}` in values.
 *
 * Kafka keeps an unresolved placeholder as literal text. Here it is an error, so that a placeholder never ends up as a
 * password.
 */
import * as Result from "effect/Result"
import { listElements } from "./ConfigDefinition.ts"
import { parseProperties } from "./Properties.ts"

/** The environment variables and files that a node's settings can refer to. */
export interface ConfigEnvironment {
  readonly env: Readonly<Record<string, string | undefined>>
  /** Reads a file. A failure says why the file cannot be read. */
  readonly readText: (path: string) => Result.Result<string, string>
}

type Values = ReadonlyMap<string, string>
type Provider = (
  path: string,
  key: string,
  parameter: (name: string) => string | undefined,
  environment: ConfigEnvironment
) => Result.Result<string, string>

const PLACEHOLDER = /\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}/g
const PACKAGE = "org.apache.kafka.common.config.provider."

export const hasPlaceholder = (text: string): boolean => text.search(PLACEHOLDER) >= 0

const found = (value: string | undefined, missing: string): Result.Result<string, string> =>
  value === undefined || value === "" ? Result.fail(missing) : Result.succeed(value)

const readAllowed = (path: string, allowed: string | undefined, { readText }: ConfigEnvironment) => {
  const isBelow = (folder: string) => path === folder || path.startsWith(`${folder.replace(/\/$/, "")}/`)
  const folders = listElements(allowed ?? "")
  return folders.length === 0 || (folders.some(isBelow) && !path.split(/[/\\]/).includes(".."))
    ? readText(path)
    : Result.fail(`${path} is outside the provider's allowed.paths`)
}

const fromVariable: Provider = (_, key, parameter, { env }) =>
  Result.flatMap(
    Result.try({
      try: () => new RegExp(`^(?:${parameter("allowlist.pattern") ?? ".*"})$`),
      catch: () => "the provider's allowlist.pattern is not a regular expression"
    }),
    (allowed) =>
      allowed.test(key)
        ? found(Object.hasOwn(env, key) ? env[key] : undefined, `the variable ${key} is not set`)
        : Result.fail(`the variable ${key} does not match the provider's allowlist.pattern`)
  )

const fromFile: Provider = (path, key, parameter, environment) =>
  Result.flatMap(readAllowed(path, parameter("allowed.paths"), environment), (text) =>
    found(parseProperties(text).findLast(({ name }) => name === key)?.value, `${path} has no value for ${key}`)
  )

const fromDirectory: Provider = (path, key, parameter, environment) =>
  /[/\\]/.test(key)
    ? Result.fail(`${key} is not the name of a file in ${path}`)
    : Result.flatMap(readAllowed(`${path}/${key}`, parameter("allowed.paths"), environment), (text) =>
        found(text.replace(/\r?\n$/, ""), `${path}/${key} is empty`)
      )

const PROVIDERS: ReadonlyMap<string, Provider> = new Map([
  [`${PACKAGE}EnvVarConfigProvider`, fromVariable],
  [`${PACKAGE}FileConfigProvider`, fromFile],
  [`${PACKAGE}DirectoryConfigProvider`, fromDirectory]
])

export const PROVIDER_CLASSES: ReadonlyArray<string> = [...PROVIDERS.keys()]

/**
 * Replaces the placeholders in `text`, using the providers declared in `values`. A failure is a message about the key
 * `name`.
 */
export const resolvePlaceholders = (
  name: string,
  text: string,
  values: Values,
  environment: ConfigEnvironment
): Result.Result<string, string> => {
  let problem: string | undefined
  const resolved = text.replace(PLACEHOLDER, (_, alias: string, path: string | undefined, key: string) => {
    const isDeclared = listElements(values.get("config.providers") ?? "").includes(alias)
    const provider = isDeclared ? PROVIDERS.get(values.get(`config.providers.${alias}.class`) ?? "") : undefined
    const parameter = (of: string) => values.get(`config.providers.${alias}.param.${of}`)
    // Do not quote an undeclared placeholder in the error: it may be part of a password.
    const value = provider?.(path ?? "", key, parameter, environment) ?? Result.fail(UNDECLARED)
    if (Result.isSuccess(value)) return value.success
    problem ??= `${name} has a placeholder that cannot be resolved: ${value.failure}.`
    return ""
  })
  return problem === undefined ? Result.succeed(resolved) : Result.fail(problem)
}

const UNDECLARED =
  "its provider is not declared. Set, for example, config.providers=env and " +
  `config.providers.env.class=${PACKAGE}EnvVarConfigProvider`
