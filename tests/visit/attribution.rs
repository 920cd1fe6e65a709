//! `beamlink inspect` says of each process only what is true of it.

use serde_json::{Value, json};

use crate::visit::ground::{PEER, Target, with_each};
use crate::visit::incidents::{assert_values, report};

const SHOP: &str = r#"
    defmodule Shop do
      def import, do: {:imported, request(socket())}
      def visit, do: {:visited, request(socket())}
      def request(socket), do: {:answer, :gen_tcp.recv(socket, 0)}

      def socket do
        {:ok, listener} = :gen_tcp.listen(0, ip: {127, 0, 0, 1})
        {:ok, port} = :inet.port(listener)
        {:ok, socket} = :gen_tcp.connect({127, 0, 0, 1}, port, active: false)
        socket
      end

      def consume, do: every(50, fn -> Enum.sum(Enum.to_list(1..500)) end)
      def prune, do: every(4000, fn -> for _ <- 1..9, do: page() end)
      def page, do: {Enum.sum(Enum.to_list(1..5000)), Process.sleep(100)}
      def scan, do: every(0, fn -> half_time(fn -> Enum.sort(Enum.shuffle(1..20_000)) end) end)

      # It rests as long as it works, so that it fills no scheduler on any release or machine.
      def half_time(work), do: :timer.tc(work) |> elem(0) |> div(1000) |> Process.sleep()

      def every(pause, work) do
        receive do
          :stall -> Process.sleep(:infinity)
        after
          pause -> work.()
        end

        every(pause, work)
      end
    end
    :ok"#;

fn run(ground: &mut Target, code: &str) {
    ground
        .beam
        .value(&format!("Code.eval_string({code:?}); :ok"));
}

#[test]
fn processes_in_one_function_are_counted_by_their_kind() {
    with_each(|ground| {
        run(ground, SHOP);
        run(ground, "for _ <- 1..20, do: spawn(Shop, :visit, [])");
        run(ground, "spawn(Shop, :import, [])");
        let (_, value) = report(ground, &[PEER]);
        let work = value["loads"][0]["account"]["work"].as_array().unwrap();
        let waiting = work.iter().filter(|it| it["function"] == "Shop.request/1");
        let groups = waiting.map(|it| json!([it["processes"]["name"], it["processes"]["count"]]));
        assert_eq!(
            groups.collect::<Value>(),
            json!([["Shop.visit/0", 20], ["Shop.import/0", 1]])
        );
    });
}

#[test]
#[ignore = "system"]
fn steady_work_and_many_children_can_stop_but_a_timer_cannot() {
    with_each(|ground| {
        run(ground, SHOP);
        run(
            ground,
            "for job <- [:consume, :prune], do: Process.register(spawn(Shop, job, []), job)
             {:ok, pid} = DynamicSupervisor.start_link(name: :devices)
             Process.unlink(pid)
             for _ <- 1..2000, do: DynamicSupervisor.start_child(pid, {Fixture.Incident, []})",
        );
        // The tick of the timer then falls into the earlier inspection.
        std::thread::sleep(std::time::Duration::from_secs(2));
        let file = tempfile::NamedTempFile::new().unwrap();
        let earlier = ground.command(&["inspect", PEER, "--json"], "");
        std::fs::write(&file, earlier.stdout).unwrap();
        run(
            ground,
            "for job <- [:consume, :prune], do: send(job, :stall)
             for {_, pid, _, _} <- DynamicSupervisor.which_children(:devices),
               do: DynamicSupervisor.terminate_child(:devices, pid)",
        );
        let words = ["inspect", PEER, "--baseline", file.path().to_str().unwrap()];
        let text = ground.command(&words, "").stdout;
        assert!(text.contains("devices has no child Fixture."), "{text}");
        assert!(text.contains("are idle or gone: consume\n"), "{text}");
        assert!(!text.contains("Shop.prune"), "{text}");
    });
}

#[test]
#[ignore = "system, alone"]
fn a_process_that_does_most_of_the_work_is_observed() {
    with_each(|ground| {
        let quiet = ground.command(&["inspect", PEER], "").stdout;
        let is_narrow = quiet.lines().all(|it| it.chars().count() <= 100);
        assert!(is_narrow && quiet.lines().count() <= 12, "{quiet}");
        run(ground, SHOP);
        run(
            ground,
            "Process.register(spawn(Shop, :scan, []), :registry)",
        );
        let (status, value) = report(ground, &[PEER]);
        assert_eq!(status, Some(0), "{}", value["findings"]);
        let values = &[("/process/name", "registry")];
        assert_values(&value["observations"][0], "busy_process", values);
    });
}
