/** The location of a TLS thread's entry point. The build replaces this module with one that inlines the program. */
export const tlsThreadSource: URL = new URL("./TlsThreadMain.ts", import.meta.url)
