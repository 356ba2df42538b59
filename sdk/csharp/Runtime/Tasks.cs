#nullable enable
using System.Threading;
using System.Threading.Tasks;

namespace Trunkline
{
    internal static class Tasks
    {
        /// <summary>Returns a source whose continuations never run inside the lock or the call that completes it.</summary>
        public static TaskCompletionSource<T> NewSource<T>() => new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>Waits for a task that does not observe <c>cancel</c> itself.</summary>
        public static async Task WithCancellation(this Task task, CancellationToken cancel)
        {
            var cancelled = NewSource<bool>();
            using (cancel.Register(() => cancelled.TrySetCanceled(cancel)))
            {
                await Task.WhenAny(task, cancelled.Task).Unwrap().ConfigureAwait(false);
            }
        }
    }
}
