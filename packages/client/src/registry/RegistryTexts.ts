/** Reads the messages of a compatibility check. Confluent's registry defines their text, and gives them no codes. */

/** Whether a message is one of the details that follow the reasons for an incompatibility. */
export const isDetail = (message: string): boolean => /^\{(oldSchemaVersion|oldSchema|compatibility): /.test(message)

/** With `verbose`, a registry calls an invalid schema incompatible. */
export const isInvalidSchema = (message: string): boolean => message.startsWith("Invalid schema")
