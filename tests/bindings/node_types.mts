// Only tsc reads this. It fails if a marked line is not an error.
import { open, type UUID } from "lockstep-docs";

const store = await open("data");
const people = store.collection<{ _id: string; age: number; tags?: string[] }>("people");
export const id: string = (await people.insertOne({ _id: "ann", age: 34 })).insertedId;
export const made: UUID = (await store.collection<{ n: number }>("numbers").insertOne({ n: 1 })).insertedId;
for await (const person of people.find({ age: { $gt: 1 }, tags: "tea", "a.b": 1, $or: [{ _id: /a/ }] })) person.age.toFixed();
// @ts-expect-error age is missing
await people.insertOne({ _id: "bob" });
// @ts-expect-error age is a number
people.find({ age: "old" });
// @ts-expect-error an update needs operators
await people.updateOne({}, { age: 35 });
// @ts-expect-error the option is maxChars
await store.memory().recall("tea", { max_chars: 1 });
await store.memory().remember("tea", { at: "2026-03-09", validUntil: new Date() });
