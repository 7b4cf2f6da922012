/** The entry point `chronik-effect/admin`. */
export * from "@chronik-effect/admin/index.ts"
