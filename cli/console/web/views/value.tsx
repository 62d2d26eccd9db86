// A value's text, and what Kubernetes has stored in it.
import { useMemo, useState } from "preact/hooks";
import { displayed, identityOf, type Inspected } from "../values";
import { Badge, Code, Notice } from "../widgets";

function Identity({ value }: { value: Inspected }) {
  const { kind, apiVersion, namespace, name, labels } = identityOf(value);
  const facts = Object.entries({ Kind: kind, "API version": apiVersion, Namespace: namespace, Name: name });
  return (
    <>
      <dl>
        {facts.map(
          ([title, text]) =>
            text && (
              <div>
                <dt>{title}</dt>
                <dd>{text}</dd>
              </div>
            ),
        )}
      </dl>
      {labels.length > 0 && (
        <div class="row wrap" role="group" aria-label="Labels">
          {labels.map((label) => (
            <Badge>{label}</Badge>
          ))}
        </div>
      )}
    </>
  );
}

interface Props {
  value: Inspected;
  /** Lines that this value lacks are marked. */
  other?: Inspected;
  isRevealed: boolean;
  onReveal(isRevealed: boolean): void;
}

export function ValueText({ value, other, isRevealed, onReveal }: Props) {
  const [wantsRaw, setWantsRaw] = useState(false);
  const hasTwoForms = value.isProtobuf && !value.problem;
  const isRaw = wantsRaw && hasTwoForms;
  const [text, otherText] = useMemo(
    () => [value, other].map((one) => one && displayed(one, { isRevealed, isRaw })),
    [value, other, isRevealed, isRaw],
  );
  return (
    <>
      {value.object && <Identity value={value} />}
      {value.encryption && (
        <Notice tone="plain" title="Encrypted by the Kubernetes API server">
          Provider {value.encryption}. The store does not have that key, so read the object with kubectl.
        </Notice>
      )}
      {value.problem && (
        <Notice tone="warn" title="Malformed Kubernetes protobuf">
          It cannot be decoded, because {value.problem}.
        </Notice>
      )}
      {(value.isSecret || hasTwoForms) && (
        <div class="row">
          <span class="muted grow">
            {value.isSecret && !isRevealed
              ? "This Secret is masked. Reveal it to read, edit or download it."
              : hasTwoForms && "Stored as protobuf."}
          </span>
          {hasTwoForms && (
            <button type="button" onClick={() => setWantsRaw(!isRaw)}>
              {isRaw ? "Show fields" : "Show bytes"}
            </button>
          )}
          {value.isSecret && (
            <button type="button" onClick={() => onReveal(!isRevealed)}>
              {isRevealed ? "Mask" : "Reveal"}
            </button>
          )}
        </div>
      )}
      <Code text={text!} other={otherText} />
    </>
  );
}
