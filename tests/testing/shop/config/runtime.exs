import Config

config :shop, stock: String.to_integer(System.get_env("STOCK", "10"))
