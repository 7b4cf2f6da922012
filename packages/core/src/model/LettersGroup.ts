/** Names the share group whose start offsets say which letters of a dead-letter topic are redriven or discarded. */

const PREFIX = "queue.letters."

/** The group never has members. Unlike the offsets of a consumer group, its offsets do not expire. */
export const lettersGroupOf = (deadLetterTopic: string): string => PREFIX + deadLetterTopic

export const isLettersGroup = (group: string): boolean => group.startsWith(PREFIX)
