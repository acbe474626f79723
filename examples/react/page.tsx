/** @jsxImportSource react */
import { openTeam, type Team, TeamError } from "@arctic/team";
import { StrictMode, useState, useSyncExternalStore } from "react";
import { createRoot } from "react-dom/client";
import { collections } from "./collections.ts";

function Tasks({ team }: { team: Team<typeof collections> }) {
  const tasks = useSyncExternalStore(team.tasks.subscribe, team.tasks.list);
  const members = useSyncExternalStore(team.onMembers, team.members);
  const [failure, setFailure] = useState("");
  const report = (change: Promise<void>) =>
    change.then(
      () => setFailure(""),
      (error: Error) => setFailure(error.message),
    );
  // The list is sorted by id, so an id that begins with the time puts a new task last.
  const add = () => report(team.tasks.put(`${Date.now()}-${crypto.randomUUID()}`, { title: "", isDone: false }));
  return (
    <main>
      <h1>Tasks</h1>
      <p role="status">{members.some(({ isMe, isConnected }) => isConnected && !isMe) ? "Connected" : "Offline"}</p>
      <ul>
        {tasks.map(({ id, value }) => (
          <li key={id}>
            <input
              type="checkbox"
              aria-label="Done"
              checked={value.isDone}
              onChange={({ target }) => report(team.tasks.put(id, { ...value, isDone: target.checked }))}
            />
            <input
              aria-label="Title"
              value={value.title}
              onChange={({ target }) => report(team.tasks.put(id, { ...value, title: target.value }))}
            />
            <button type="button" onClick={() => report(team.tasks.delete(id))}>
              Delete
            </button>
          </li>
        ))}
      </ul>
      <button type="button" onClick={add}>
        Add a task
      </button>
      {failure && <p role="alert">{failure}</p>}
    </main>
  );
}

const root = createRoot(document.body.appendChild(document.createElement("div")));
try {
  // Browsers do not send the part after # to a server. The store needs the invite only once.
  const invite = location.hash.slice(1) || undefined;
  const team = await openTeam({ store: "tasks", collections, invite });
  history.replaceState(null, "", location.pathname);
  root.render(
    <StrictMode>
      <Tasks team={team} />
    </StrictMode>,
  );
} catch (error) {
  if (!(error instanceof TeamError)) throw error;
  root.render(
    <p role="alert">
      {error.message}{" "}
      {error.reason === "unreachable" && (
        <button type="button" onClick={() => location.reload()}>
          Try again
        </button>
      )}
    </p>,
  );
}
