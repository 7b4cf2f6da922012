/** The entry point `chronik-effect/topics`. */
export * from "@chronik-effect/topics/index.ts"
