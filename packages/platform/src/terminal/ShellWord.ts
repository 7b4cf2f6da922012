/** Quotes a path for a command that the user is told to run. Both cmd.exe and PowerShell accept double quotes. */
export function shellWord(path: string): string {
  // Backslashes before the closing quote would escape it.
  if (process.platform === "win32") return /^[\w+:./\\~-]+$/.test(path) ? path : `"${path.replace(/\\+$/, "$&$&")}"`
  return /^[\w@%+=:,./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`
}
