/** The environment of a Kafka image while it is translated into properties. It remembers which variables have been used. */
import { given, injectedNames, readFile, type SourceInput } from "./Environment.ts"
import type { KafkaProperty } from "./ServerProperties.ts"

/** Empty switches off the check of host names. */
const MEANINGFUL_IF_EMPTY = /_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM$/

export class ImageVariables {
  readonly input: SourceInput
  /** The `KAFKA_*` variables that are set and have not been used, without those of Kubernetes. */
  readonly unused: Set<string>

  constructor(input: SourceInput) {
    const injected = injectedNames(input.env)
    const isSet = (name: string) =>
      name.startsWith("KAFKA_") && (given(input.env, name) !== undefined || MEANINGFUL_IF_EMPTY.test(name))
    this.input = input
    this.unused = new Set(
      Object.keys(input.env)
        .filter((name) => isSet(name) && !injected.has(name))
        .sort()
    )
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
