// Keeps a file that shares its worker from affecting later files. They evaluate all modules of the repository anew, and a
// file that leaves a server, a socket, a child or a changed environment behind fails itself.
import { afterAll, expect, vi } from 'vitest'

const environment = { ...process.env }
const openHandles = () => process.getActiveResourcesInfo().filter((name) => /^(TCP|UDP|Process|FSEvent)/.test(name))

afterAll(async () => {
  vi.resetModules()
  await vi.waitFor(() => expect(openHandles(), 'what the file has left open').toEqual([]), 30_000)
  expect({ ...process.env }, 'the environment after the file').toEqual(environment)
})
