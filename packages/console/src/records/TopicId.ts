/** Reads a topic's id once, for links to its records. It is undefined until it is known. */
import { useCall } from "../api/Hooks.ts"

export const useTopicId = (topic: string): string | undefined => useCall("RecordRanges", { topic }).value?.topicId
