// The order of pending entries and of the tasks that run between them.
import { expect, test } from 'vitest'
import { DueEntries } from '../../../../packages/replica/src/core/services/due-entries.ts'

/** An entry takes three slices. */
function setUp() {
  const applier = { work: 0, pauseAt: Infinity }
  const due = new DueEntries(applier as never, 1)
  const events: string[] = []
  function* entry(name: string) {
    events.push(`${name} begins`)
    for (let pauses = 0; pauses < 2; pauses++) yield void applier.work++
    events.push(`${name} ends`)
    applier.work++
  }
  const runSlices = (count: number) => {
    for (let slice = 0; slice < count; slice++) {
      due.nextSlice()
      due.advanceWithTasks()
    }
  }
  const addTask = () =>
    due.between(() => {
      // Every access to the state does this.
      due.settle()
      events.push('task')
    })
  return { due, events, runSlices, addTask, add: (name: string) => due.add(entry(name)) }
}

test('a task runs after the earlier entries, although later ones are pending', () => {
  const { events, runSlices, addTask, add } = setUp()
  add('a')
  add('b')
  addTask()
  add('c')
  runSlices(7)
  expect(events).toEqual(['a begins', 'a ends', 'b begins', 'b ends', 'task', 'c begins'])
})

test('reading the state runs no task, which then waits only for the end of the current entry', () => {
  const { due, events, runSlices, addTask, add } = setUp()
  add('a')
  addTask()
  due.settle()
  add('b')
  add('c')
  runSlices(4)
  expect(events).toEqual(['a begins', 'a ends', 'b begins', 'b ends', 'task', 'c begins'])
})
