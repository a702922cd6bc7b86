// The releases of Node that Coppice needs. The command and the setup of a clone refuse all others by name.

/** Returns the reason why this version cannot be used, or undefined if it is in the range of `engines`. */
exports.nodeProblem = (version) => {
  const [major, minor] = version.split('.').map(Number)
  if (major > 26 || (major === 26 && minor >= 9)) return undefined
  return `Coppice needs Node 26.9 or later, but this is Node ${version}.`
}
