/** The entry point of the thread for large schemas. The build replaces this module with one that inlines the program. */
export const rulesThreadSource: URL = new URL("./RulesThreadMain.ts", import.meta.url)
