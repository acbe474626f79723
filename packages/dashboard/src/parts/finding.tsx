import { adviceIn, remedySteps, type Words } from "@arctic/core/faults";

/** Shows a problem or a hop, with its commands ready for copying. */
export function Finding({ of }: { readonly of: Words }) {
  const { summary, remedies } = adviceIn(of);
  return (
    <div class="finding">
      <span>{summary}</span>
      {remedySteps(remedies).map(({ heading, commands }) => (
        <div key={heading}>
          {heading}:<pre>{commands.join("\n")}</pre>
        </div>
      ))}
    </div>
  );
}
