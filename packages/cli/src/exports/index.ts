/** The entry point `chronik-effect`. */
export * from "@chronik-effect/embedded/effect.ts"
