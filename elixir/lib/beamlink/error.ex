defmodule Beamlink.Error do
  @moduledoc """
  Raised by the functions of `Beamlink.defrust/2` and `Beamlink.defstream/2`. Its `:reason` is:

    * `:rust_error` - the function returned a Rust error
    * `:panic` - the function panicked. The program keeps running
    * `:timeout` - there was no answer in time. The function may still be running
    * `:exited` - the program exited during the call. The function may or may not have run
    * `:not_running` - the program did not become ready in time. The function did not run
    * `:undefined` - the program does not export the function in the declared form
  """

  @type reason :: :rust_error | :panic | :timeout | :exited | :not_running | :undefined
  @type t :: %__MODULE__{reason: reason(), message: String.t()}

  defexception [:reason, :message]
end
