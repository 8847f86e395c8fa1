import { createContext } from "react";

interface FormState {
  /** The node's errors by JSON pointer. */
  errors: Record<string, string>;
  hasAgent: boolean;
  /** The names of the secrets that the user can see. */
  secrets: string[];
  /** The origins to which a typed secret would be restricted. */
  origins: string[];
}

export const FormContext = createContext<FormState>({ errors: {}, hasAgent: false, secrets: [], origins: [] });
