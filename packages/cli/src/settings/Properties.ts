/** Distinguishes Java's properties format from TOML. */
import { parseProperties } from "@chronik-effect/core/config/Properties.ts"

export { type Property, parseProperties } from "@chronik-effect/core/config/Properties.ts"

/**
 * Returns whether the text is a Kafka properties file, regardless of its file name: it has no TOML tables, and has a
 * top-level key that only Kafka uses.
 */
export const isPropertiesFile = (text: string, isKafkaKey: (name: string) => boolean): boolean => {
  const properties = parseProperties(text)
  return properties.some(({ name }) => isKafkaKey(name)) && properties.every(({ name }) => /^[\w.-]+$/.test(name))
}

/**
 * Returns the name for use in messages. A name that does not look like a config is hidden, because it is probably part
 * of a private key or password with an unescaped line break.
 */
export const nameToShow = (name: string): string =>
  /^[\w-]+(\.[\w-]+)+$|^[a-z]{1,12}$/.test(name) ? name : "(a line that is not a property)"
