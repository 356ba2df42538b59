using System;
using System.Collections.Generic;
using System.Globalization;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.RegularExpressions;

namespace Trunkline.Tests
{
    internal static class CodecTests
    {
        public static void Run(string testdata)
        {
            var golden = Regex.Matches(File.ReadAllText(testdata + "/frames.json"), @"""frame"": (\{[^}]*\},\s*""hex"": ""\w+"")")
                .Select(match => Fields(match.Groups[1].Value)).ToList();
            var known = golden.Where(fields => Enum.IsDefined(typeof(FrameType), (byte)Number(fields, "type"))).ToList();
            Check.Equal(known.Select(fields => fields["type"]).Distinct().Count(), Enum.GetValues(typeof(FrameType)).Length);
            known.ForEach(FrameMatchesGoldenBytes);
            foreach (var fields in golden.Except(known)) Check.Throws<InvalidDataException>(() => Frame.Decode(Unhex(fields["hex"]), out _));

            var frames = known.Select(fields => Unhex(fields["hex"])).ToList();
            ReaderJoinsFragmentsFromSingleBytes(frames);
            ReaderRejectsInconsistentFragments();
            ReaderSurvivesMutations(frames);
            CodesHaveTheirPolicies(File.ReadAllText(testdata + "/codes.json"));
        }

        private static void FrameMatchesGoldenBytes(Dictionary<string, string> fields)
        {
            var bytes = Unhex(fields["hex"]);
            Check.Equal(Frame.Decode(bytes, out var frame), bytes.Length);
            Check.Equal(Encode(frame), fields["hex"]);
            Check.Equal(((ulong)frame.Type, (ulong)frame.Flags), (Number(fields, "type"), Number(fields, "flags")));
            Check.Equal((frame.Seq, frame.Index), (Number(fields, "seq"), Number(fields, "index")));
            Check.Equal((frame.Channel, frame.Size, frame.Code), (Number(fields, "channel"), Number(fields, "size"), Number(fields, "code")));
            string Text(string name) => Encoding.UTF8.GetString(Unhex(fields[name]));
            if (frame.Type == FrameType.Connect)
            {
                var options = new RoomOptions { App = fields["app"], Room = Text("name"), Version = Text("version") };
                var connect = Handshake.Connect(options, Unhex(fields["client"]), Text("token"), true, Number(fields, "next"), Number(fields, "seen"));
                Check.Equal(Encode(connect), fields["hex"]);
            }
            else if (frame.Type == FrameType.Connected)
            {
                Check.Equal(fields["room"], "123456789abcdef");
                Check.Equal(Handshake.ReadConnected(frame), ("mf9g063v08f", Number(fields, "next"), Number(fields, "down")));
            }
            else
            {
                Check.Equal(Hex(frame.Payload.ToArray()), fields.GetValueOrDefault("payload", ""));
            }
        }

        private static void ReaderJoinsFragmentsFromSingleBytes(List<byte[]> frames) =>
            Check.Equal(string.Join(",", ReadMessages(frames.SelectMany(bytes => bytes), 1)), "hi,,hi,hiyou");

        private static void ReaderRejectsInconsistentFragments()
        {
            var first = new Frame { Type = FrameType.Data, Flags = FrameFlags.More, Payload = new byte[2] };
            var last = new Frame { Type = FrameType.Data, Flags = FrameFlags.Continues, Payload = new byte[2] };
            Check.Throws<InvalidDataException>(() => ReadMessages(Unhex(Encode(last)), 100));
            foreach (var size in new uint[] { 1, 3, 5, Frame.MaxMessage + 1, uint.MaxValue })
            {
                first.Size = size;
                Check.Throws<InvalidDataException>(() => ReadMessages(Unhex(Encode(first) + Encode(last)), 100));
            }
        }

        // Any exception other than InvalidDataException fails the test.
        private static void ReaderSurvivesMutations(List<byte[]> frames)
        {
            var random = new Random(1);
            var rejected = 0;
            for (var i = 0; i < 1000; i++)
            {
                var bytes = frames.SelectMany(frame => frame).ToArray();
                bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
                try
                {
                    ReadMessages(bytes, random.Next(1, 200));
                }
                catch (InvalidDataException)
                {
                    rejected++;
                }
            }
            Check.Equal(rejected is > 0 and < 1000, true);
        }

        private static void CodesHaveTheirPolicies(string json)
        {
            string Section(string name) => Regex.Match(json, $@"""{name}"": [{{\[]([^}}\]]*)").Groups[1].Value;
            var policies = Fields(Section("reconnect")); // each entry holds up to the next one
            var newToken = Section("newToken").Split(',').Select(code => int.Parse(code, CultureInfo.InvariantCulture)).ToList();
            var policy = "";
            for (var code = 0; code <= ushort.MaxValue; code++)
            {
                policy = policies.GetValueOrDefault($"{code}", policy);
                var reason = new CloseReason(code, "");
                Check.Equal((code, reason.Policy, reason.NeedsNewToken), (code, Enum.Parse<Reconnect>(policy, true), newToken.Contains(code)));
            }
            var statuses = Fields(Section("statuses"));
            for (var status = 400; status < 600; status++)
            {
                Check.Equal($"{CloseReason.OfHttpStatus(status, "").Code}", statuses.GetValueOrDefault($"{status}", "1006"));
            }
        }

        private static List<string> ReadMessages(IEnumerable<byte> frames, int chunk)
        {
            var reader = new FrameReader();
            var messages = new List<string>();
            for (var rest = Handshake.Hello.Concat(frames).ToArray().AsMemory(); !rest.IsEmpty; rest = rest.Slice(chunk))
            {
                chunk = Math.Min(chunk, rest.Length);
                rest.Slice(0, chunk).CopyTo(reader.Free());
                reader.Advance(chunk);
                while (reader.TryRead(out _, out var data))
                {
                    if (data != null) messages.Add(Encoding.UTF8.GetString(data));
                }
            }
            return messages;
        }

        private static Dictionary<string, string> Fields(string json) =>
            Regex.Matches(json, @"""(\w+)"": ""?(\w+)").ToDictionary(match => match.Groups[1].Value, match => match.Groups[2].Value);

        private static ulong Number(Dictionary<string, string> fields, string name) =>
            ulong.Parse(fields.GetValueOrDefault(name, "0"), CultureInfo.InvariantCulture);

        private static string Encode(Frame frame)
        {
            var buffer = new byte[Frame.MaxSize];
            return Hex(buffer.Take(frame.Encode(buffer)));
        }

        private static string Hex(IEnumerable<byte> bytes) => string.Concat(bytes.Select(b => $"{b:x2}"));

        private static byte[] Unhex(string hex) =>
            Enumerable.Range(0, hex.Length / 2).Select(i => Convert.ToByte(hex.Substring(2 * i, 2), 16)).ToArray();
    }
}
