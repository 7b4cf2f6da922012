/** The environment of a Kafka image while it is translated into properties. It remembers which variables have been used. */
import { given, injectedNames, readFile, type SourceInput } from "./Environment.ts"
import type { KafkaProperty } from "./ServerProperties.ts"

export class ImageVariables {
  readonly input: SourceInput
  /** The `KAFKA_*` variables that are set and have not been used, without those of Kubernetes. */
  readonly unused: Set<string>
  /** The `KAFKA_*` variables that are set to nothing. */
  readonly empty: ReadonlyArray<string>

  constructor(input: SourceInput) {
    const injected = injectedNames(input.env)
    const names = Object.keys(input.env)
      .filter((name) => name.startsWith("KAFKA_") && !injected.has(name))
      .sort()
    this.input = input
    this.unused = new Set(names.filter((name) => given(input.env, name) !== undefined))
    this.empty = names.filter((name) => input.env[name]?.trim() === "")
  }

  take(name: string): string | undefined {
    this.unused.delete(name)
    return given(this.input.env, name)?.trim()
  }

  /** As `take`, but the content of the file that `NAME_FILE` names wins. */
  takeOrRead(name: string): string | undefined {
    const [value, path] = [this.take(name), this.take(`${name}_FILE`)]
    return path === undefined ? value : this.read(path, `${name}_FILE`)
  }

  /** Without trailing line breaks, as a shell reads it. */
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
