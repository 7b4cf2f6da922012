/**
 * Reads the environment variables of a Kafka Docker image, and tracks which of them have been translated into
 * properties.
 */
import { injectedNames, nonEmptyEnv, readFile, type SourceInput } from "./Environment.ts"
import type { KafkaProperty } from "./ServerProperties.ts"

export class ImageVariables {
  readonly input: SourceInput
  /** The `KAFKA_*` variables that are set and not yet used, except those that Kubernetes injects. */
  readonly unused: Set<string>
  /** The `KAFKA_*` variables that are set to an empty value. */
  readonly empty: ReadonlyArray<string>

  constructor(input: SourceInput) {
    const injected = injectedNames(input.env)
    const names = Object.keys(input.env)
      .filter((name) => name.startsWith("KAFKA_") && !injected.has(name))
      .sort()
    this.input = input
    this.unused = new Set(names.filter((name) => nonEmptyEnv(input.env, name) !== undefined))
    this.empty = names.filter((name) => input.env[name]?.trim() === "")
  }

  consume(name: string): string | undefined {
    this.unused.delete(name)
    return nonEmptyEnv(this.input.env, name)?.trim()
  }

  /** Like `consume`, but if `NAME_FILE` is set, the content of that file takes precedence. */
  consumeOrRead(name: string): string | undefined {
    const [value, path] = [this.consume(name), this.consume(`${name}_FILE`)]
    return path === undefined ? value : this.read(path, `${name}_FILE`)
  }

  /** Reads a file without its trailing line breaks, as a shell does. */
  read(path: string, variable: string): string {
    return readFile(path, this.input, variable).replace(/[\r\n]+$/, "")
  }
}

export const propertyOf = (variable: string, name: string, value: string): KafkaProperty => ({
  name,
  value,
  where: `The variable ${variable}`,
  origin: variable
})
