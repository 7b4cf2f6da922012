/**
 * The location of the codec thread's entry point. The build replaces this module with one that inlines the program as a
 * `data:` URL.
 */
export const codecThreadSource: URL = new URL("./CodecThreadMain.ts", import.meta.url)
