// node memory_job.mjs NAME remember|recall: one half of the job with memories/NAME.mjs. Prints milliseconds as JSON.
const FACTS = 1000;
const QUESTIONS = 100;
const VERBS = ["visited", "photographed", "reviewed", "recommended", "painted", "rented", "avoided"];
const PLACES = ["harbour", "museum", "bakery", "garden", "library", "theatre", "market", "bridge", "castle", "station", "gallery"];
const town = (n) => [...String(n).padStart(3, "0")].map((digit) => "bdfgklmnpr"[digit] + "o").join("") + "wick";
const fact = (n) => `Ann ${VERBS[n % VERBS.length]} the ${PLACES[n % PLACES.length]} in ${town(n)}`;

async function median(count, call) {
  const times = new Float64Array(count);
  for (let n = 0; n < count; n++) {
    const start = performance.now();
    await call(n);
    times[n] = performance.now() - start;
  }
  return times.sort()[count / 2];
}

const [name, half] = process.argv.slice(2);
const start = performance.now();
const memory = await import(`./memories/${name}.mjs`);
const result = {};
if (half === "remember") {
  result.remember = await median(FACTS, (n) => memory.remember(fact(n)));
  await memory.recall(town(0)); // PouchDB builds its index here
} else {
  await memory.recall(town(0));
  result.restart = performance.now() - start;
  result.found = 0;
  result.recall = await median(QUESTIONS, async (n) => (result.found += (await memory.recall(town(n * 7))).includes(fact(n * 7))));
}
await memory.close?.();
console.log(JSON.stringify(result));
