# Changes the Rust source and compiles it, while the old binary runs.
main = "native/pricing/src/main.rs"
File.write!(main, String.replace(File.read!(main), "strict_add", "strict_sub"))
{_, 0} = System.cmd("mix", ["compile"])
3 = Shop.Pricing.add(1, 2)
:ok = Supervisor.terminate_child(Shop.Supervisor, Shop.Pricing)
{:ok, _} = Supervisor.restart_child(Shop.Supervisor, Shop.Pricing)
-1 = Shop.Pricing.add(1, 2)
