/* global document, searchWorker */
document.addEventListener("DOMContentLoaded", () => {
  // The theme styles only tables of this class.
  for (const table of document.querySelectorAll(".rst-content table")) table.classList.add("docutils");

  // lunr reads "-" and ":" as operators, and throws on queries such as --data-dir or lockstep::Client.
  const post = searchWorker.postMessage.bind(searchWorker);
  searchWorker.postMessage = (message) => post({ ...message, query: message.query?.replace(/[-+:^~]/g, " ") });
});
