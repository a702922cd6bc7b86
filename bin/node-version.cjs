// The releases of Node on which Coppice cannot work. The command and the setup of a clone refuse them by name.

/** Returns the reason why this version cannot be used, or undefined if it is in the range of `engines`. */
exports.nodeProblem = (version) => {
  const [major, minor] = version.split('.').map(Number)
  const refusal = (reason) => `Coppice cannot run on Node ${version}, ${reason}. Use the latest Node 20, 22, 24 or 26.`
  if (major === 22 && minor === 7) return refusal('whose Buffer methods write strings incorrectly')
  const hasCrc32 = (major === 20 && minor >= 15) || (major === 22 && minor >= 2) || major > 22
  return hasCrc32 ? undefined : refusal('which lacks zlib.crc32')
}
