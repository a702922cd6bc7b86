// Preloaded into a server. At each SIGUSR2, logs the memory and the CPU time of the process as an event.
process.on('SIGUSR2', () => {
  process.stderr.write(`${JSON.stringify({ event: 'usage', ...process.memoryUsage(), ...process.cpuUsage() })}\n`)
})
