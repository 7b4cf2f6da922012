/** Tells Java's properties format from TOML. */
import { parseProperties } from "@chronik-effect/core/config/Properties.ts"

export { type Property, parseProperties } from "@chronik-effect/core/config/Properties.ts"

/** Kafka's form rather than TOML, whatever the file is called: no tables, and a name that only Kafka's file has at its top. */
export const areProperties = (text: string, isKafkas: (name: string) => boolean): boolean => {
  const properties = parseProperties(text)
  return properties.some(({ name }) => isKafkas(name)) && properties.every(({ name }) => /^[\w.-]+$/.test(name))
}
